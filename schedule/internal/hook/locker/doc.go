// Package locker answers one question: does this replica get the run that a user's gocron has fired?
//
// The user owns that gocron, so it follows this machine's clock, and a job's times are known only
// from the list that gocron keeps. Package wrapper calls [Claims] with a [Job].
//
// Claims takes ticks through package claim, as the Scheduler does. Its tracker rebuilds each job's
// schedule, so that package recovery can find the missed and lost ticks.
package locker
