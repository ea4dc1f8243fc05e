// Package replicas models one node of the quorum that has Redis replicas. The node has up to four
// servers. Any replica may be promoted while the old primary keeps running and clients reach both.
// The node's vote must never count for two holders at once (G3 in package guard), or for two
// runs of a tick.
//
// Clients ask only primaries. A promoted server keeps the locks that it has copied, but has a new
// dataset identity that no client has admitted yet. The same is true of a server that restarts with
// its data.
//
// In a Redis Cluster the servers are one shard, and the primary may lower the node's number of
// servers by what its CLUSTER NODES lists. A move of the slot to another shard is not modeled.
//
// Behind a plain address the number falls once the majority has been gone for long enough. Each of
// these keeps that safe: min-replicas-to-write, an old primary that stops before its address moves,
// an address that moves promptly, or a partition that closes no connection.
package replicas
