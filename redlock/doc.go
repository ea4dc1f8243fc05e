// Package redlock takes locks on one Redis, or on a majority of independent Redis nodes.
//
//	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{rdb}})
//	err = client.Do(ctx, "report", func(ctx context.Context, lock *redlock.Lock) error {
//		return buildReport(ctx, lock.Token()) // one process at a time
//	})
//
// A node is one Redis server, or one whole Redis Cluster. It votes for a client by granting it the
// lock. Create one [Client] per process with [New], and take locks with one of four methods:
//
//	                        waits for the lock    fails with ErrHeld
//	releases it for you     Do                    TryDo
//	you call Unlock         Lock                  TryLock
//
// [Client.DoAll] takes several locks. [Client.DoAny] takes one of several [Slots], as a semaphore.
//
// A held lock renews itself. If its process crashes, it expires after its TTL, 10 s by default.
// docs/locks.md is the guide. To run jobs on a schedule, use package schedule.
//
// # Guarantees and limits
//
// At most one process holds a given lock at any moment, however many nodes are down or restart
// empty. This assumes that all clocks run at nearly the same rate; they need not show the same
// time. docs/guarantees.md lists all assumptions.
//
// No lock with a time limit can stop a process that checks its lock, is paused, and then acts after
// the lock has expired. Where that matters, pass the fencing token, [Lock.Token], to the resource
// that the lock protects.
//
// A new or restarted node does not vote until Config.MaxTTL after the first contact, 10 s by
// default. This period is called the quarantine. While too few nodes vote, Lock waits and TryLock
// fails with [ErrNoQuorum]. For tests, use package redlocktest, whose nodes vote immediately.
//
// All clients must list the same nodes. To change them while clients run, set Joining in the
// [Config]. The examples of Config show that, and how to connect to a Redis Cluster.
//
// # Design
//
// The algorithm is Redlock, as described in "Distributed Locks with Redis". docs/design.md follows
// one lock through the code. This package builds on package quorum, and does not import gocron.
//
// Where the specification leaves a choice, it works as follows:
//   - When contenders split the votes, they settle on a winner among themselves.
//   - A release wakes the client that has waited longest in Lock.
//   - Unlock and failed attempts clean up in the background.
//   - A held lock needs no goroutine. If it is lost, its context ends before another client can
//     win.
//   - Every lock gets its fencing token in the round trip that acquires it.
package redlock
