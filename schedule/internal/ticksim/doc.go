// Package ticksim simulates seven replicas of a scheduler in the two nights of a year in which
// daylight saving changes. Meanwhile everything goes wrong that the design allows for. Every run
// records its tick, and from that the tests find out which ticks ran, which ran twice, and which
// did not run and why. The package has only tests.
//
// Half of the jobs catch up and have three attempts. No two runs of a job may be under way at once,
// a tick runs again only after an attempt that was cut short, each tick without a completed run is
// told once, and the histories say what happened. Exceptions that docs/guarantees.md allows are
// counted as excused.
//
// TestDeploys simulates three replicas under the same faults while their jobs change: rolling deploys
// of new schedules and options, rollbacks, canaries, jobs that are removed and added at run time,
// rolling restarts of empty nodes, and times when all replicas are down. Some Graces are longer than
// the interval. A timeline records which process had which version of a job when. The test checks:
//
//   - No tick runs twice, except for the attempts that its job allows.
//   - No tick is run or reported that was never due.
//   - Each due tick is run, skipped or reported. Documented exceptions are counted by reason.
//   - No more ticks are caught up than WithCatchUp allows.
//   - No healthy run is reported as lost.
//   - The nodes store the schedule of the remaining replicas within a minute.
//
// By default both tests simulate 10 seeds of an hour and a half around the change. "make nights"
// simulates 200 seeds: whole days, noon to noon, in TestTicks, and six hours in TestDeploys. The
// comment of TestTicks says how to run other seeds.
//
// There is also a test of the Elector. Five replicas ask it at every tick, and hand over, die and
// freeze close to ticks. It takes a quarter of an hour of virtual time in each of a few seeds.
//
// Limits. A seed fixes the plan: clocks, faults, their kinds and times. It does not fix which of
// several goroutines runs first at the same instant, nor the random part of owner tokens. So a seed
// that fails has to be replayed several times.
//
//	Plan (from a seed)
//	  |        slots: crash, freeze, cut, redeploy, step a clock, once an hour at least
//	  |        ways: cut between win and commit, of so many claims
//	  |        outages: no replica reaches any node
//	  |        operator (TestDeploys): deploys, rollbacks, reloads, all replicas down
//	World ---- weather: nodes stop, restart, restart empty, a minority at a time
//	  |
//	Account: marks on the nodes, runs, refusals, faults -> each missed tick and its reason
//
// A replica that dies is cut off from all nodes for good, and a new one is started. Runs of the
// dead one that had not begun never do. A replica that freezes sends and receives nothing until it
// goes on. Then everything that has piled up arrives.
//
// Files in reading order: plan_test.go, world_test.go, process_test.go, way_test.go,
// slot_test.go, weather_test.go, outage_test.go, account_test.go, runs_test.go, why_test.go,
// told_test.go, reader_test.go, counts_test.go, ticksim_test.go. For TestDeploys: config_test.go,
// deploy_test.go, timeline_test.go, oracle_test.go, stored_test.go. For the Elector: elector_test.go.
package ticksim
