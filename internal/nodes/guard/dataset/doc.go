// Package dataset answers one question about a Redis node: does its vote count?
//
// A vote does not count while the node may lack a lock that a client still holds. A [State] decides
// that. It reads no clock, takes no mutex and sends nothing; its driver, package guard, does. The
// driver asks a Plan method what to send, and passes the reply and the time to an Observe method:
//
//	no dataset is expected --ObserveAdmission--> dataset A is expected --ObserveVotes--> counts
//	          ^                                            |
//	          +---- ObserveVotes: void, because INFO shows another ID or too few servers
//
// # Why a lock has one holder
//
// Any two majorities share a node. So a lock gets a second holder if one node grants it twice,
// because it has lost the key or has two primaries. Of the six rules in docs/design.md#one-holder,
// the last two prevent that, and this package applies them. Let MaxTTL be 10 s.
//
// Rule 5: a node that may have lost a key does not vote. Two of three nodes grant a lock at
// 03:00:00. One of the two restarts empty at 03:00:02. Together with the third node, it could now
// grant the same lock again. But:
//
//   - 5a. A restart changes the server's replication ID, master_replid, and an ID is never reused.
//     The node's record, the key ql:node, says which ID the data belongs to. A flush deletes it.
//   - 5b. Each vote request passes the expected ID, and the script sets no key unless the record
//     has that ID. An old snapshot has such a record, so the batch also ends with INFO on the same
//     connection. If INFO shows the expected ID, every call before it ran on that dataset.
//     Otherwise the votes are void.
//   - 5c. A client expects a new ID only after an admission, which starts a quarantine of MaxTTL.
//     So the node does not vote before 03:00:12, when every lock that it lost has expired.
//
// Rule 6: only one primary of a node votes. A promoted Redis replica may lack the latest keys. It
// has a new ID too, so it gets a quarantine. But the old primary may keep running. Suppose that it
// is cut off at 03:00:00:
//
//   - 6a. A primary votes only until 10 s after it last had a majority of its node's servers. If
//     both primaries have one, clients follow the node's address, which they check every 10 s while
//     a server is missing. Either way the old primary's last vote is at 03:00:10, and its last lock
//     ends by 03:00:20.
//   - 6b. The quarantine of a node with Redis replicas is 13 s longer, so the new primary votes
//     from 03:00:23. Until then, its copies of the keys renew no lock either.
//
// A pair, which is a node of two servers, is the exception to 6a. Its promoted server votes alone,
// or every failover would stop the node. The old primary is only one of two as well, so it still
// stops at 03:00:10. admit.lua gives that right only to a server that was a Redis replica of the
// counted primary, and not to one that has restarted as a primary; see its function wasPromoted.
//
// # Limits
//
// If a server shows no master_replid, the guard uses the run ID instead. A server that shows
// neither ID, or denies INFO, does not vote.
//
//   - With a run ID, the guard does not notice that a Redis replica was promoted while its primary
//     still serves. Nor does it notice a failover and failback that no client saw.
//   - With a run ID that survives restarts, the guard also does not notice stale data after a
//     restart or failover.
//   - If an address leads from server A to B and back, A lacks the locks that B granted. Only a
//     client that saw B notices that; see isOlderDataset.
//
// # Terms
//
//   - A dataset is the data of a Redis server until it is flushed, or its replication ID changes.
//     A restart and a promotion change the ID, and so does the server's first Redis replica.
//   - An admission is a run of admit.lua, which records when the dataset may start to vote.
//   - A quarantine is the time until then.
//   - A refusal is an error that says why a reachable node does not vote.
//   - A node's servers are its primary and its Redis replicas. A primary has its majority while
//     more than half of those servers, including itself, are connected.
//   - A stop is a period during which a node does not vote because its primary lacks that majority.
//   - A plain address is the address of a node that uses neither Sentinel nor Redis Cluster.
//   - An address has left a primary if a new connection to the address reaches another primary.
//
// # Where to make a change
//
// Start with the scenes in testdata, which show an example of each rule. After a change, run the
// tests with -update, and read how the scenes have changed.
//
//	votes.go       whether a vote or a renewal counts (5b, 6b)
//	admission.go   which servers are admitted, and what the client then expects (5c)
//	quarantine.go  when a quarantine ends if clients differ in MaxTTL
//	origin.go      when a new ID needs no quarantine: backups, TrustAOF
//	replicaset.go  the majority of a node's servers, and the 10 s and 13 s (6a, 6b)
//	failover.go    an old primary that keeps running
//	address.go     when to check the address, and what follows if it has moved (6a)
//	listing.go     the servers that sentinels or a Redis Cluster list
//	recount.go     how a stop ends after Redis replicas were removed
//	jump.go        the wait after the clocks of most nodes have jumped
//
// No vote depends on the other rules: report.go says when to log, cause.go what to blame for a
// quarantine, and errors.go, missing.go and warnings.go have the texts.
package dataset
