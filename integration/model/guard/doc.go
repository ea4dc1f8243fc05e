// Package guard models the restart guard: a node that lost a lock does not vote for another client
// until MaxTTL has passed.
//
// The model has one node of the quorum, which may be a pair of servers with failover. Client A
// holds or held a lock on the node, and client B asks for it at any time. Servers can restart empty
// or from a snapshot. They can also be flushed, promoted, demoted, cut off, or replaced behind
// their address. The node must never vote for B while A's lock is valid, because a quorum of such
// nodes would allow two holders.
//
// The model checks G1 to G4 of docs/design.md: how a client detects data loss, what
// identifies a dataset, whether a node may skip the quarantine, and what a pair of servers needs.
// It also checks the two cases in which a new identity needs no quarantine: a restart under
// TrustAOF, and a change of the identity within one process.
package guard
