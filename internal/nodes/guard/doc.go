// Package guard answers one question about each Redis node of a quorum: does its vote count?
//
// A vote does not count if the node may have lost a lock, because it restarted, was flushed, failed
// over or had its clock stepped. Nor does it count if the node is not independent of the others.
//
// Each node has a [Guard]. Package member decides when to send a batch and passes it to
// [Guard.Run]. Run executes the batch, and voids each reply that must not count as a vote: it
// replaces the reply with an error. Package member also reports what happens to the connection, and
// asks for handshakes. The guard has no queue and retries no failed connection. A [Group] compares
// the nodes with each other.
//
// Each component owns its state, and uses only those below it:
//
//	Guard       the restart guard: quarantines a node that lost its data, and follows its address
//	backoff     suspends vote requests to a node that refused one
//	recount     lets a node vote again after its Redis replicas were removed
//	serverInfo  checks that the node is independent of the other nodes
//	link        executes a batch
//	nodeClock   detects steps of the node's clock
//	notifier    reports first contacts, restarts and warnings
//
// The order of locking is Guard, backoff, and then any one of the others. A caller may hold its own
// mutex during a method that sends nothing.
//
// The package may import command, vote and the module's internal packages, but not member.
//
// # Terms
//
//   - A dataset is the data of a Redis server between two restarts or flushes, identified by its
//     replication ID.
//   - The handshake reads a node's INFO and then runs an admission.
//   - An admission is a run of admit.lua, which records when the dataset may start to vote. It
//     writes the node's record, the key ql:node.
//   - A quarantine is the time until the dataset may vote. It lasts long enough for every lock that
//     the node may have lost to expire.
//   - A refusal is an error that says why a reachable node does not vote.
//   - A node's servers are its primary and its Redis replicas. A primary has its majority while
//     more than half of those servers, including itself, are connected.
//   - A stop is a period during which a node does not vote because its primary lacks that majority.
//   - A plain address is the address of a node that uses neither Sentinel nor Redis Cluster.
//   - An address has left a primary if a new connection to the address reaches another primary.
//   - A guarded call asks for a vote. It counts only if the node has the expected dataset.
//   - A void call is a call that has set its key on the node, but does not count as a vote.
//
// # Tests
//
// Most tests of the guard's rules are in higher packages, where they can show that a lock has one
// holder. So run the tests of redlock, quorum and member after a change here. The main files are:
//
//	restarts, quarantines   redlock/{guard,quarantine,admit,cause}_test.go, quorum/guard_test.go
//	TrustAOF, backups       redlock/{voting,backup}_test.go
//	Redis replicas          redlock/{replicas,failover,reboot,recount,address,advice}_test.go
//	Redis Cluster           redlock/clusterguard_test.go
//	independence            redlock/{independence,duplicate,recheck}_test.go
//	loss of data, Sentinel  redlock/{listing,minreplicas}_test.go
//	refused servers         redlock/{noinfo,miniredis}_test.go, schedule/cli/unsafe_test.go
//	clock steps             redlock/clock_test.go
//	backoff                 quorum/backoff_test.go
//	real servers            redlock/realnodes_*_test.go
//
// This command prints the tests that catch the mutants of a file, or of the whole package:
//
//	make mutants ARGS="-tests internal/nodes/guard/run.go"
//
// The package's own tests use a Guard directly, on nodes in memory. They cover rare cases: the
// read-only client of the quorumlock command, Redis users without INFO, proxies and forks of Redis,
// and events between two requests of a handshake. These tests run most statements, but many safety
// rules can be removed without failing any of them.
package guard
