// Package replicas models one node of the quorum that has Redis replicas. Any replica may be
// promoted while the old primary keeps running and has clients. The node's vote must never count
// for two holders at once (G3 in package guard), or for two runs of a tick.
//
// Servers join, leave, form chains, and restart: from an append-only file, from a current or an
// older snapshot, or empty. A promoted or restarted server has a new dataset identity that no
// client has admitted yet.
//
// The node's number of servers can fall in two ways. In a Redis Cluster, the primary lowers it by
// what its CLUSTER NODES lists. Behind a plain address, it falls once the majority has been gone
// for long enough.
//
// # What the operator must do
//
// Servers are counted and not identified, so two primaries can each have a majority, even if the
// address moves promptly. The model's operator therefore keeps the rules of docs/failovers.md, except
// for a row's [Mistakes]. Clients that follow the address survive some of those. That needs an
// address that moves for all of them at once, and a health check that has missed a server or found
// a new dataset.
//
// A loss of data can erase the number of servers. It is safe only with min-replicas-to-write, with
// the list of the sentinels or the cluster ([Config.Listed]), or if the old primary stops before
// its address moves, and stays stopped. Redis counts the replicas for that setting, and can count
// more of them than a client does; see [Config.MinReplicas]. With over three servers, the list is
// safe only if enough of them do not seem gone; see [Config.Gone].
//
// # What the model leaves out
//
//   - More than five servers, and more faults than a row allows.
//   - Downtime. A restart is immediate, and a primary that has stopped never starts again.
//   - Single clients and their messages. A vote and an admission are atomic. The two steps of
//     admit.lua are assumed to work; see [Rules.StampsAdmissions].
//   - A health check that is late, as in a paused process, or whose new connection fails.
//   - Most defenses that need a client's memory, such as the new quarantine for an older dataset,
//     and the check of the address once a minute.
//   - Without min-replicas-to-write, a failover before clients have recorded a new replica.
//   - A min-replicas-max-lag other than the 10 s for which a primary votes without its majority.
//   - An address that returns to a replaced primary while its successor runs, as by a stale DNS
//     answer. Only [LeadsToAll] comes near that.
//   - The 3 s that the quarantine allows for clocks, and for replicas that only seem connected.
//   - A new master_replid after Redis has freed its backlog, and servers without master_replid.
//   - TrustReplicas, TrustAOF, an operator's admit, fencing tokens and the release of a lock.
//   - In a cluster: the move of a slot, the election, and the length of cluster-node-timeout.
//   - Progress: a node that never votes again passes every row.
package replicas
