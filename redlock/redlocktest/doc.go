// Package redlocktest provides in-memory nodes for testing code that uses package redlock. The
// clients are real. The nodes stop, lose their data, hang and drop replies when a test says so.
//
//	q := redlocktest.Start(t, 5)
//	client, err := q.Client(redlock.Config{})
//	q.Node(0).Stop()
//
// Each Client behaves like a separate process with its own connection to every node, so two clients
// compete for locks:
//
//	client A ---.----.----.
//	            |    |    |      Node.Delay, Cut, LoseReplies: network faults
//	          node node node     Node.Stop, Start, StartEmpty: node faults
//	            |    |    |
//	client B ---'----'----'      Quorum.StepClock: faults of a client's machine
//
// The package works inside and outside testing/synctest bubbles. Inside a bubble time is virtual,
// so a test can wait ten seconds for a lost lock at no cost. Start the quorum and its clients
// inside the bubble, with the bubble's t. Outside a bubble time is real, so use a short TTL.
//
// Fresh nodes vote immediately, so that tests need not wait. A restarted node behaves like a real
// one: it does not vote for MaxTTL, whether or not it kept its data, unless
// Config.DisableRestartGuard is set.
//
// The nodes implement only this library's scripts and no other Redis command. Use this package to
// test what your code does when it waits for, wins and loses a lock, not to test against Redis.
// Package schedule also works on these nodes, including histories and actions such as Pause.
// For tests on a real Redis, see [DisableRestartGuard].
//
// Passing a node index or a client that does not exist fails the test, because the call would test
// nothing. If Start was given no t, Close returns the error instead. Nothing in this package
// panics.
//
// Import it only from tests: it depends on package testing and on a Lua interpreter.
package redlocktest
