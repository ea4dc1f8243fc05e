// Package oracle checks that a gocron program keeps its meaning under Locker.NewScheduler, and that
// the product tells the truth about it. The package has only tests.
//
// TestPrograms draws a program from each seed: a scheduler's options, a few jobs, and actions such
// as Update, RunNow or a deploy. It runs the program in virtual time beside a healthy Redis, with
// one and with three replicas.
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
// QUORUMLOCK_SEED is the first seed, and QUORUMLOCK_SEEDS the number of seeds. A failure prints
// its program, and names a file with the trace.
package oracle
