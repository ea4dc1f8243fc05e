// Package oracle checks that a gocron program keeps its meaning under Locker.NewScheduler, and that
// the product tells the truth about it. The package has only tests.
//
// A test draws a program from each seed: a scheduler's options, a few jobs, and actions such as
// Update, RunNow or a deploy. It runs the program in virtual time beside a healthy Redis, with one
// and with three replicas. The nightly run has three such tests:
//
//	Test                  Seeds       Programs  Rules
//	TestPrograms          1 to 3,000  any       the audit and the comparison
//	TestSafety            new         any       only safety, without allowances
//	TestOrdinaryPrograms  new         ordinary  the audit and the comparison
//
// Safety means no second start, overlap, falling token, run in a pause, double report, panic or
// blocked goroutine, and no report of a miss for a tick that ran or was paused. ordinary_test.go
// says which programs are ordinary.
//
// The other rules do not model each race between rare options, so new seeds of TestPrograms would
// raise false alarms. The price is that a rare lost tick under such options can go unfound. So can
// a run at a time when the job was not due.
//
// # The audit
//
// Plain gocron says when each job is due. Each such tick must have run on time, be skipped or
// paused for a reason, or be reported. An unfinished run must be repeated or reported. Each report
// must be true, and the history and the log must agree with what the task did. A skipped tick needs
// a warning, and so does a RunNow that starts no run.
//
// Only the list in allowances_test.go excuses a fault. Each entry names a seed that needs it.
// With -v, the test prints the share of the seeds that uses it.
//
// # The comparison
//
// The program of an odd seed also runs on plain gocron. Tasks, listeners, monitors and calls record
// events. Each event must occur equally often in each window of time, and NewScheduler must not
// warn. The comparison ends at a tick that starts late after a downtime, which gocron never runs.
//
// Only the list in differences_test.go allows anything else.
// Further tests fail if an entry is needless, or if gocron has an option that no program uses.
//
// gocron orders simultaneous events at random, so such a program should not depend on that order.
// A few still do. After a mismatch, plain gocron therefore runs again, and the recorded events must
// match one of its runs in full. NewScheduler never runs again, and few seeds may need this.
//
// The program of an even seed is eventful instead, and is only audited. It has crashes, actions
// during claims, an operator, RepeatUnfinished, jobs of one replica, and careless tasks.
//
// # After a failure
//
// A failure prints its program, and names a file with the trace. QUORUMLOCK_SEED repeats a seed.
// Add no allowance. Correct the product or the rule, or, only for TestPrograms, list the seed in
// skippedSeeds. These rare cases are known to break a rule, although not one of safety:
//
//   - An Update during a claim costs the tick of an unaligned interval, or of a job whose start
//     time it drops.
//   - A rerun of the previous tick prevents a late start, if it begins after this tick was due.
//   - The second tick of an unaligned interval starts late although the first was missed, because
//     the first interval began before the nodes had the schedule.
//   - A call stays in the queue of a limit from StopJobs to Start. It then takes a tick that was
//     due in between, with limited runs even after its Grace.
//   - A job is removed and added again within Grace, and starts a tick that was due in between.
//   - Cancel or Rerun meets a tick whose claimant has died, or a task ignores Cancel and fails.
//   - A listener skips a repeat.
//   - The program ends before a crash in an unaligned interval is reported.
//   - Later ticks and manual runs push a tick out of the history.
package oracle
