// Package gocronx answers one question: what must we know about gocron?
//
// The Scheduler runs on gocron, so that users keep its job definitions, monitors and limits. But
// gocron's API hides several things that a distributed scheduler needs. This package holds the
// workarounds, so that a new gocron version affects one place:
//
//   - Job definitions are opaque. [Probe] and [CrontabOf] recover the schedule.
//   - Options are opaque functions. [ReadOptions] rejects those that would change the ticks.
//   - A locker does not learn which scheduled time a run is for. [FindDue] works it out.
//   - A locker does not learn whether a run can have been queued. [IsUnlimitedRun] rules that out.
//
// Only [ReadOptions], [ReadScheduler] and [SchedulerTraits.ReadJob] depend on the names of private
// fields; [CrontabOf] and [Digest] walk them. If a new gocron defeats one of these, the result is
// an error or nil, and never a default. [IsUnlimitedRun] depends on the names of private methods.
package gocronx
