// Package redlock takes locks on one Redis, or on a majority of independent Redis nodes, with the
// Redlock algorithm.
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
// A held lock renews itself. If its process crashes, it expires after its TTL.
//
// docs/locks.md is the guide. To run jobs on a schedule, use package schedule. For tests, use
// package redlocktest.
//
// # Guarantees and limits
//
// At most one process holds a given lock at any moment, however many nodes are down or restart
// empty. All clients must list the same nodes, and all clocks must run at nearly the same rate.
// docs/guarantees.md has the other assumptions.
//
// A process can check its lock, be paused, and then act after the lock has expired. Where that
// matters, pass the fencing token, [Lock.Token], to the resource that the lock protects.
//
// A new or restarted node does not vote at first. docs/redis.md explains this wait, the quarantine.
package redlock
