// Package oracle checks that a gocron program keeps its meaning under Locker.NewScheduler. Plain
// gocron is the oracle. The package has only tests.
//
// TestPrograms draws a program from each seed: a scheduler's options, a few jobs, and actions such
// as Update, RunNow or a deploy. It runs the program in virtual time and without faults, on plain
// gocron and on NewScheduler with one and with three replicas. Tasks, listeners, monitors and
// calls record events. Each event must occur equally often in each window of time, and NewScheduler
// must neither warn nor report a tick.
//
// Only the list in differences_test.go allows anything else, and docs/gocron.md has the same list.
// Further tests fail if an entry is needless, or if gocron has an option that no program uses.
//
// gocron orders simultaneous events at random, so a program must not depend on that order.
// draw_test.go says how programs avoid it.
//
// QUORUMLOCK_SEED is the first seed, and QUORUMLOCK_PROGRAMS the number of seeds. A failure prints
// its program, and names a file with the trace.
package oracle
