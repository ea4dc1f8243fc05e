// Package wrapper answers one question: how does a gocron program run on several replicas?
//
// It implements the result of Locker.NewScheduler. The user's gocron keeps the timers and calls
// every task, so its listeners, monitors, limits and Shutdown cover all runs. The wrapper asks the
// nodes only through [locker.Claims].
//
// NewJob checks a job and adapts its options (plan.go). gocron then gets a lockedJob as both the
// job's locker and its task. For each run, gocron makes three calls on one goroutine:
//
//  1. Lock finds out why gocron has fired the job (requests.go). It then claims the tick (tick.go),
//     the manual run (manual.go), or the run that an operator or a scan has asked for (offer.go).
//  2. The task calls the user's function, and notes how that has ended (task.go).
//  3. Unlock stores the result, and releases the run lock.
//
// Every claim happens inside Lock, so no run waits for gocron's limit while it holds the run lock.
//
// A [Group] has all schedulers of one Locker, and shows them to package status.
//
// # Calendars and contexts
//
// When the clocks change, a job has the ticks that it has in a Scheduler. Only a custom cron, and a
// job of every second day, week or month, keep gocron's times. A tick that is due between StopJobs
// and Start normally still runs if it is at most 30 s old.
//
// A task without an error result succeeds unless gocron's context has ended. A task can also take
// the program's context. Once that has ended, the replica assumes that it is shutting down, and lets
// the others try each tick first, for up to 15 s.
//
// # Intervals that are not aligned
//
// An interval is not aligned if the job has a start time or WithLimitedRuns, if it is an "@every"
// with WithCronImplementation, or under a limit with LimitModeReschedule. WithStartImmediately is no
// start time: it adds a run, and moves no tick. Each replica keeps gocron's timer for such a job, and
// the nodes allow one run in each interval. So:
//
//   - After a restart at 12:10, the nodes cannot tell whether an hourly job has run since 12:00, and
//     its run at 12:50 does not start.
//   - Without a fixed start time, a missed tick counts as paused if its interval began in a pause.
//
// The nodes learn of any job with a start time only in the last period before its first tick. Until
// then, ReadJobs lacks a new job, and its missed ticks are not reported if all replicas stop. The
// nodes also keep its previous schedule, whose ticks count as missed after a rollback.
//
// # Manual runs and one-time jobs
//
// While Redis is down, RunNow waits up to 30 s. WithStartImmediately and OneTimeJobStartImmediately
// wait for Redis, and a pause drops them. A tick or a RunNow can be lost if Redis fails while it is
// in gocron's queue. During another run of the job:
//
//   - RunNow is skipped, unless the job is a singleton with LimitModeWait and there is no limit.
//   - WithStartImmediately is skipped, unless that run is in the same scheduler or the job has
//     limited runs. It is also left out if the job has no tick left before its stop time.
//   - A one-time job waits, with a scheduled time until its Grace ends. Of two with one name and
//     time, only one runs.
//
// Nothing reports a one-time job after a crash. Shutdown logs "one-time job dropped" if the job is
// due, or was added after Start, although another replica may still run it. A finished job is
// removed after some time, which cancels its context.
package wrapper
