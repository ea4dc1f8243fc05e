// Package schedule runs gocron's jobs on several replicas, each tick on one of them.
//
//	client, err := redlock.New(redlock.Config{Addrs: nodes})
//	s, err := schedule.New(client)
//	_, err = s.Add("report", gocron.CronJob("0 * * * *", false), run)
//	s.Start()
//
// Every replica runs this same program. A tick is one job at one scheduled instant, in whole
// milliseconds. It never runs twice, whatever clocks, replicas and nodes do, unless you ask for that
// with [WithAttempts]. It runs once if a majority of the nodes and one replica are well when it is due.
//
// All replicas need the same job names, schedules and options. Add refuses schedules that cannot
// mean the same instants everywhere. Intervals and @every count from the epoch, and not from the
// start of a replica; every second day, week or month counts from WithStartAt.
//
// # Which one
//
//   - [Scheduler] does all that is described here. Its runs get a context and a Tick.
//   - [Locker] is for a gocron scheduler of your own. After Bind its ticks run at most once, too,
//     but a run does not learn that its lock was lost.
//   - [Elector] lets one replica run all jobs. It depends on the replicas' clocks.
//
// # Limits
//
// A tick is missed in these cases:
//
//   - A replica has committed to it and then dies or freezes. At most once comes first, so nobody
//     repeats it without WithAttempts. A replica that dies before its commit is replaced,
//     even two in a row.
//   - It cannot be decided within Grace whether somebody has run it, because too few nodes answer,
//     or too few that remember that time. See WithGrace.
//   - A run of the job is still under way on any replica, under OverlapSkip, the default. If that
//     replica is dead, this lasts until its run lock expires, after the client's TTL.
//
// [Observer].Missed is told of those that nobody ran or whose runner has gone, and [WithCatchUp] runs the
// first kind late. docs/guarantees.md has the full list. [ReadHistory] and [Why] say what became of each tick.
//
// A run that has lost its lock is not stopped by force: its context ends. What it writes to should
// check Tick.Token, which grows from tick to tick. Under OverlapAllow a run has no lock, and only
// Shutdown ends its context.
//
// # Clocks
//
// The nodes' clocks say when a tick is due, and the Scheduler follows them, so a replica with a
// wrong clock still fires on time. A gocron scheduler of your own follows the clock of its machine.
// If that is ahead by more than the job's interval, or behind by more than Grace, the replica wins
// no ticks of the job; it never takes one from the others, nor runs one again.
//
// The default time zone is UTC. In a zone with daylight saving time,
// gocron.WithDaylightSavingsTimePolicy decides about times of day that the clocks skip, and hourly
// crontabs lose one tick in autumn. docs/scheduling.md has the rules, and the syntax of crontabs.
//
// # The model
//
// One tick, at the replica that runs it and at one that does not:
//
//	T  |-- claim --|-- commit --|-- run lock --| run ............ | unlock
//	   |   lock, and   majority                  the claim is free
//	   |   the record  of nodes                  from here on
//	   |
//	T  |-- claim: held --.. 2, 4, 8 ms ..-- claim: on record: ErrTickTaken
//
// A replica first takes the claim lock of the job, which also tells it what the nodes have on
// record. If nobody can have committed to the tick, it puts its own commit on record on a majority,
// and runs the tick. The record outlives both locks. There are two locks because a claim is short
// and a run is long: the claim lock orders commits, the run lock keeps runs apart. The run lock is
// taken after the commit, so that a replica that dies before its commit leaves no run lock behind.
package schedule
