// Package sim runs random schedules with package redlock, over nodes in memory and in the virtual
// time of testing/synctest. After every event it checks whether the promises of redlock still hold.
//
// Limits. A seed fixes the plan: what each client does with which options, and how the network and
// the machines fail. It does not fix which of two goroutines runs first at the same instant, nor
// the random part of owner tokens. So a seed that fails has to be replayed several times. In half
// of the schedules the clients' restart guard is off, so that the lock is also tested without it.
// There the nodes themselves give no vote for MaxTTL after they have lost their memory.
//
//	Plan (from a seed)
//	  |            actors: TryLock, Lock, Do, Extend, Unlock, waiting, cancelling ---> events
//	World -------- weather: delay, lose, repeat, cut, freeze, forget ---------------> events
//	  |            Watch: invariants, after each event and by a fine ticker
//	Result: violations, counters, the last events
//
// These must always hold (watch.go):
//
//   - Two locks of the same name are never valid at the same time.
//   - When a lock is won, the context of the lock before it is done.
//   - A lock that is over stays over.
//   - No validity is longer than the TTL less the drift.
//   - Fencing tokens grow.
//   - Only ql:node never expires.
//   - At the end every name can be locked again, all keys are gone, and no goroutine is left (the
//     bubble checks that).
//
// Files in reading order: plan.go, watch.go, world.go, actor.go, weather.go, amnesia.go, run.go,
// counts.go.
package sim
