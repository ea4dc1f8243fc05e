// Package redlock takes locks on a majority of independent Redis nodes.
//
//	client, err := redlock.New(redlock.Config{Addrs: []string{"a:6379", "b:6379", "c:6379"}})
//	err = client.Do(ctx, "report", func(ctx context.Context, lock *redlock.Lock) error {
//		return buildReport(ctx, lock.Token()) // one process at a time
//	})
//
// At any moment at most one process holds a lock of a name, however many nodes are down or restart
// empty. This rests on clocks that run at nearly the same rate; they need not show the same time.
// docs/guarantees.md lists all assumptions.
//
// One thing no lock with a time limit can promise: a process that is stopped after it has looked at
// its lock may act when it is over. Where that matters, pass Lock.Token, the fencing token, to the
// resource that the lock protects.
//
// Nodes that are new to the library vote MaxTTL after they were first asked, 10 s by default. Until
// then Lock waits and TryLock fails with ErrNoQuorum. Tests use package redlocktest, where nodes
// vote at once.
//
// # The model
//
// It is Redlock, as in "Distributed Locks with Redis":
//
//	          TryLock, Lock, Do
//	                 |
//	   attempt: one owner token, one start time
//	                 |
//	  +------+-------+-------+------+
//	node 1  node 2 node 3  node 4  node 5     SET key token NX PX ttl
//	  +------+-------+-------+------+
//	                 |
//	     verdict: won, held, split, no quorum
//	                 |
//	          Lock: valid until start + TTL - drift, renewed every TTL/3
//
// What the specification leaves open is decided like this:
//   - When contenders split the votes, they find a winner among themselves.
//   - A release wakes those who wait in Lock.
//   - Unlock and failed attempts clean up in the background.
//   - A held lock costs no goroutine. When it is lost, its context ends before a rival can win.
//   - Every lock gets its fencing token in the same round trip.
//
// Files in reading order: client.go, config.go, addrs.go, greeting.go, acquire.go, lock.go,
// context.go, renew.go, renewer.go, unlock.go, line.go, wait.go, waiter.go, waitlog.go, do.go,
// handle.go, close.go, inspect.go, admit.go, errors.go, options.go, observer.go, explain.go.
package redlock
