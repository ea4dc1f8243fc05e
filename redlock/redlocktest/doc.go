// Package redlocktest provides in-memory nodes for testing code that uses package redlock or
// schedule. The clients are real, and each acts as a separate process. The nodes stop, lose their
// data, hang and drop replies when a test says so. docs/testing.md is the guide.
//
//	q := redlocktest.Start(t, 5)
//	client, err := q.Client(redlock.Config{})
//	q.Node(0).Stop()
//
// These calls simulate the usual faults:
//
//	a replica crashes   node.Cut(client) on every node
//	the network fails   node.Cut(), and later node.Heal()
//	Redis restarts      node.Stop(), and later node.Start() or node.StartEmpty()
//	a node is slow      node.Delay(d)
//
// Inside a testing/synctest bubble time is virtual, so waiting for a lost lock costs nothing. Start
// the nodes and clients inside the bubble, with the bubble's t. Outside a bubble time is real, so
// use a short TTL. In FIPS 140 mode, test outside a bubble, because crypto/rand panics inside one.
//
// Fresh nodes vote immediately. A restarted node is quarantined like a real one, even if it has
// kept its data, unless the client has TrustAOF.
//
// The nodes implement only this library's scripts, so they are no general Redis mock. For tests on
// a real Redis, see [DisableRestartGuard].
//
// Passing a node index or a client that does not exist fails the test, and never panics. If Start
// was given no t, Close returns the error instead.
//
// Import the package only from tests: it depends on package testing and on a Lua interpreter.
//
// # Tests on miniredis
//
// A test on miniredis does not need this package. Pass its go-redis client in redlock.Config.Redis.
// The client then grants locks at once and sends nothing in the background, so you need not close
// it. Beware of these pitfalls:
//
//   - redlock.New connects at once, so replace a placeholder address with a miniredis too.
//   - Locks and schedulers that outlive the server log a lost lock.
//   - FastForward beyond Config.TTL expires any lock, even with a longer WithMaxHold, and Unlock
//     then returns ErrLost. Raise Config.TTL in such a test.
package redlocktest
