// Package redisproc starts real redis-server processes on 127.0.0.1, for tests and benchmarks.
//
// Start and ForTest start any number of nodes, each with its own directory and port. A test can
// stop, kill or freeze a node, restart it with or without its data, make it a replica, and step its
// clock.
//
//	Start ── config ──> spawn ──> ready (INFO's process_id is ours, then PING) ──> *Node
//	           ^                                                                    │
//	           └──────── Restart (same port, same directory) <── Stop, Kill ────────┘
//
// StartCluster and ClusterForTest join such nodes into a Redis Cluster. A test can also move its
// slots, fail over, cut members off and remove them. AsSentinel starts sentinels.
//
// # Limits
//
// The package needs Unix. On Linux, nodes die with the program that started them. On other systems,
// a killed test run may leave nodes behind. The server must be redis-server itself (6.2 or later,
// or a compatible server), not a script that starts it as a child. The package checks the process
// ID that a server reports, so it never uses or stops another server on the same port. A cluster
// needs Redis 7.0 or later, because older servers cannot choose the port of the cluster bus.
package redisproc
