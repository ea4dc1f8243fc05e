// Package locker answers one question: does this replica get the run that a user's gocron has fired?
//
// The user owns that gocron, so it follows this machine's clock, and a job's times are known only
// from the list that gocron keeps. The package has three users of that fact:
//
//   - Package wrapper, for Locker.NewScheduler, calls [Claims] with a [Job] that it knows fully.
//   - A [Locker] after Bind finds the Job by its name (binding.go), and then calls Claims too.
//   - A Locker without Bind knows no times, and only takes the run lock (unbound.go).
//
// Claims takes ticks through package claim, as the Scheduler does. Its tracker rebuilds each job's
// schedule, so that package recovery can find the missed and lost ticks.
package locker
