// Package redisnode speaks to one Redis server, through go-redis. It does I/O and nothing else: when
// to ask, how long to wait and what an answer is worth is decided in package quorum.
//
// Files in reading order:
//
//   - node.go: the interface that the engine uses, which nodes in memory have, too
//   - addr.go, addrfault.go, dial.go: from an address to a node
//   - redisnode.go, pipeline.go: a batch as one pipeline, with many locks in a call
//   - connections.go, bound.go, scheme.go: connections, and limits on what comes over them
//   - subscription.go: the connection that hears of releases and restarts
//   - facts.go, errors.go: what INFO and error replies say
package redisnode
