// Package member answers one question about each Redis node of a quorum: can the node be reached,
// and does its vote count?
//
// A [Group] has one member for each node. Package quorum submits a [Request] to a member and gets
// an [Answer] by the request's deadline. The member knows nothing about rounds or majorities of
// votes. It consists of these components:
//
//	Reaching the node; these share the member's mutex
//	  sender           batches requests, keeps their order per key, enforces deadlines
//	  readQueue        sends large reads in batches of their own
//	  breaker          the circuit breaker: fails requests at once while the node is down
//	  pendingReleases  retries releases that the node has not confirmed
//	  healthCheck      repeats the handshake, so that an idle client notices a restart
//
//	Counting its vote; each owns its state, and uses only components below it
//	  guard            the restart guard: quarantines a node that lost its data
//	  backoff          suspends vote requests to a node that refused one
//	  serverInfo       checks that the node is independent of the other nodes
//	  link             executes a batch
//	  nodeClock        detects steps of the node's clock
//	  notifier         reports first contacts, restarts and warnings
//
// The Group holds what concerns all nodes: the majority that is preferred under load, the servers
// behind the addresses, and the decision whose clock was stepped.
//
// # Terms
//
// A dataset is the data of a Redis server between two restarts or flushes, identified by its
// replication ID. The handshake reads a node's INFO and then runs an admission, the script that
// records when the dataset may start to vote. Until then the node is in quarantine, which lasts
// long enough for every lock that the node may have lost to expire. A refusal is an error that says
// why a reachable node does not vote.
package member
