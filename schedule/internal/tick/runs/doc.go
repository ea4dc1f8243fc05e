// Package runs answers one question: what happens between the claim of a tick and its result?
//
// A [Runner] serves the Scheduler and the schedulers of Locker.NewScheduler. A [Run] has these
// steps:
//
//  1. [Runner.Open] takes over the grant. Operators can cancel the run from then on.
//  2. [Run.Call] calls the user's function.
//  3. [Run.Store] sends the result to the nodes. The caller decides what that result is.
//  4. [Run.Close] releases the run lock, and reports the end.
//
// A [Task] is a Run whose function the user's gocron calls. The loss of its lock cancels it only if
// another attempt can follow. A [Keeper] takes that lock again.
//
// A [Reporter] passes the ticks that did not run, or did not finish, to the Observer or the log.
package runs
