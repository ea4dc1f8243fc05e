// Package ticksim checks the scheduler's guarantees in simulations with random faults, in virtual
// time. Every run records its tick, so the tests know which ticks ran, which ran twice, and which
// did not run and why. The package has only tests.
//
// TestTicks simulates seven replicas across the two daylight saving changes of a year, under every
// fault that the design tolerates. Half of the jobs catch up and have three attempts. It checks:
//
//   - No two runs of a job overlap.
//   - A tick runs again only after an interrupted attempt.
//   - Each tick without a completed run is reported once.
//   - The histories on the nodes match what happened.
//
// TestDeploys simulates three replicas under the same faults while their jobs change: rolling
// deploys of new schedules and options, rollbacks, canaries, jobs that are removed and added at run
// time, rolling restarts of nodes without persistence, and times when all replicas are down. Some
// jobs have a Grace longer than their interval. It checks:
//
//   - No tick runs twice, except for the attempts that its job allows.
//   - No tick is run or reported that was never due.
//   - Each due tick is run, skipped or reported.
//   - No more ticks are caught up than WithCatchUp allows.
//   - No healthy run is reported as lost.
//   - The nodes store the schedule of the remaining replicas within a minute.
//
// Exceptions that docs/guarantees.md allows are counted as "excused", by reason.
//
// By default both tests simulate 90 minutes around the clock change, with 10 seeds. "make soak
// SUITE=simulation" uses 200 seeds, with whole days in TestTicks and six hours in TestDeploys. The
// comment on TestTicks explains how to run other seeds.
//
// TestElectors simulates five replicas that ask an Elector at every tick, and that resign, crash
// and freeze close to ticks. It simulates 15 minutes with each of a few seeds.
//
// # Structure
//
//	scenario   everything that a seed determines
//	   |
//	cluster    fake nodes, replicas, and the sources of faults:
//	   |         replica            crash, freeze, redeploy or clock step, at least once an hour
//	   |         faultyLink         disconnects some replicas between claim and commit
//	   |         nodeFaultInjector  stops or restarts a minority of the nodes
//	   |         outages            no replica reaches any node
//	   |         deployer           deploys, rollbacks, reloads (TestDeploys only)
//	   |
//	checker    records commits, runs, reports and faults, and explains each missed tick
//
// A process that crashes is disconnected from all nodes for good, its pending runs never start, and
// the replica starts a new process. A frozen process sends and receives nothing until it resumes.
// Then all delayed messages arrive.
//
// # Limits
//
// A seed fixes the clocks, and the kinds and times of the faults. It does not fix the order of
// goroutines that wake at the same time, or the random part of owner tokens. So a failing seed may
// need several replays.
package ticksim
