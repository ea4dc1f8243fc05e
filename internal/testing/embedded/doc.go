// Package embedded runs Redis nodes inside the test process, for tests that need the Redis protocol
// and scripts but no redis-server. Each node is a miniredis server that listens on 127.0.0.1.
//
// The nodes follow the real clock: keys expire on their own, and TIME advances, also for scripts. A
// key never expires before its TTL, counted from when the command was sent. It may outlive its TTL
// until the node next checks it.
//
//	client ──TCP──> accept ──> hook: advance the clock to now ──> miniredis
//	                              ^
//	            ticker ───────────┘  (for tests that read the data from Go)
//
// # Limits
//
// miniredis does not implement INFO server or INFO replication, so a node has no restart guard
// unless [Node.Identify] is called. There is no persistence: Restart keeps the data in memory. Each
// advance of the clock visits every key of the node. With more than 500 keys, the clock advances in
// steps of 2 microseconds per key, and a key may expire early by one step. Tests that need more
// should use package redisproc.
package embedded
