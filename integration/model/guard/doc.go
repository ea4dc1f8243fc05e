// Package guard models the restart guard: a node that lost a lock does not vote for another client
// until MaxTTL has passed.
//
// The model has one node of the quorum, which may be a pair of servers with failover. Client A
// holds or held a lock on the node, and client B asks for it at any time. Servers can restart empty
// or from a snapshot. They can also be flushed, promoted, demoted, cut off, or replaced behind
// their address. The node must never vote for B while A's lock is valid, because a quorum of such
// nodes would allow two holders.
//
// The model checks how a client detects data loss, what identifies a dataset, whether a node may
// skip the quarantine, and what a pair of servers needs. It also checks the two cases in which a
// new identity needs no quarantine: a restart under TrustAOF, and a change of the identity within
// one process.
//
// The search on the real code covers only the restart and the flush of a single server.
//
// Its rows have the labels of these failures:
//
//   - G1: the script cache is taken as proof that a node did not restart.
//   - G2: a pair fails over and back between two votes, with the same connection and run ID.
//   - G3: a Redis replica is promoted while the old primary still runs, and both vote.
//   - G4: a node is taken for new, or its data for complete. But it was flushed (a), was promoted
//     before it had the data (b), is another server (c), or its clock jumped (d).
package guard
