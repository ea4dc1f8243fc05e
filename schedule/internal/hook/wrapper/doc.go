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
package wrapper
