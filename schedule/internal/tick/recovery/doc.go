// Package recovery decides what happens to missed and lost ticks.
//
// A tick is missed if no replica ran it. It is lost if a replica may have started it, but no run
// result is stored. Soon after its Grace, every tick should be closed: it has a run result, or it
// is recorded as skipped, paused, missed or lost. A tick that is not closed is open.
//
// # Scanning
//
// Each Scheduler and each scheduler of Locker.NewScheduler owns a [Scanner], and
// has one [Job] for each of its jobs. There is no leader: every replica checks every job. The
// Scanner makes a pass over its jobs at least every ten seconds, and scans the jobs whose next scan
// is due. A replica that is not one of a job's watchers first tries a cheaper check (Scanner.skim).
// One scan takes these steps:
//
//  1. Read the job's tick records from the nodes.
//  2. List the scheduled times that no earlier scan has found closed, and that can no longer
//     start on time (Job.scanStart and Job.expiredTicks). Add the open ticks that only the
//     records show: manual runs, reruns, and ticks of other schedules (Job.withRecordedTicks).
//     Also add the earlier ticks that the schedule shares with former ones (lineage), and those
//     that an edit has removed from a row (lineage.withRemovedTicks).
//  3. Compare both lists and sort the open ticks into a backlog (Job.classify). Package ledger
//     interprets the records. The backlog is usually empty, and the scan ends here.
//  4. Acquire the job's claim lock, read the records again, and classify again. Only what was read
//     under the lock counts (Job.resolveOne).
//  5. Commit one decision on a majority of the nodes, release the lock, and repeat from step 4.
//
// Function decide has all rules for a tick, and the table in decide_test.go shows them: whether the
// tick is run, reported, closed without a report, or left for a later scan. Each decision needs a
// commit on a majority, so only one replica runs or reports a tick.
//
// A row is a job that comes from a Source ([Row]). Its Since is the time at which it got its
// schedule. A reminder, in the examples, is a row with a single tick. A late run is a run that a
// scan starts, such as a catch-up run or a further attempt. A tick's ID is its scheduled time in
// Unix milliseconds.
//
// A job is scanned about once for each tick, or less often if its ticks are frequent. While a run
// is in progress, scans follow the expiry of its run lock (Job.untilRunCheck). A request from an
// operator, or a change of the stored schedule, also causes scans ([Job.Watch]). What the scans
// have learned is kept by the job's name, and survives Remove and Add (memory).
//
// # How a missed tick is caught up
//
// Suppose that an hourly job has WithCatchUp, and that no replica is up at 03:00. A replica starts
// at 03:20 and scans the job within five seconds. The nodes have stored the job's schedule since
// before 03:00, so the scan lists that tick, and finds no record of it. decide chooses a
// catch-up run, and Job.classify adds the tick to those to run. Job.resolveOne commits
// it, acquires the run lock, and passes the grant to [Host].StartRun. The run needs a
// slot (Job.lacksSlot). After the run, the job is scanned for the next missed tick.
//
// # Stored schedules
//
// A job's watchers keep its stored schedule current ([Announcer]). The nodes' replies
// say if live replicas have different schedules for a job, and the Scanner logs that (conflictLog).
//
// # Examples and tests
//
// Unless they say otherwise, the examples in this package are about an hourly job on three nodes.
// The package's tests play such scenes by clock times; see fixture_test.go. Package schedule, the
// wrapper and the locker test the scans through the public API.
//
// # Boundaries
//
// This package decides; package claim takes the locks and commits. A Job reaches its Scheduler or
// Locker only through [Host]. Ticks that are due now do not pass through this package.
package recovery
