// Package schedule runs gocron jobs on several replicas, each tick on one of them.
//
//	client, err := redlock.New(redlock.Config{Addrs: nodes})
//	s, err := schedule.New(client)
//	_, err = s.Add("report", gocron.CronJob("0 * * * *", false), run)
//	s.Start()
//
// A replica is one process of your service, and every replica runs this same program. A node is
// one Redis server. A tick is one job at one scheduled time, in whole milliseconds.
//
// A tick never runs twice, whatever happens to clocks, replicas and nodes, unless you ask for that
// with [WithAttempts]. It runs once if one replica and a majority of the nodes are healthy when it
// is due.
//
// All replicas need the same job names, schedules and options. Add rejects schedules that would
// fire at different times on different replicas. Intervals and @every count from the Unix epoch,
// not from the start of a replica. Every second day, week or month counts from [WithStartAt].
//
// # Scheduler, Locker or Elector
//
//   - [Scheduler] does everything described here. Each run gets a context and a [Tick].
//   - [Locker] plugs into your own gocron scheduler. After Bind, its ticks also run at most once,
//     but a run is not notified if it loses its lock.
//   - [Elector] lets one replica run all jobs. It depends on the replicas' clocks.
//
// # Limits
//
// A tick does not run in these cases:
//
//   - A replica commits the tick and then dies or stalls. "At most once" takes priority, so no
//     replica repeats the tick without WithAttempts. If a replica dies before its commit, another
//     one takes over, even twice in a row.
//   - The replicas cannot decide within Grace whether the tick has already run, because too few
//     nodes answer or too many have lost their data. Grace is how late a tick may start; see
//     [WithGrace].
//   - The job is paused.
//   - The previous run is still in progress on any replica, under the default [OverlapSkip]. If
//     that replica has died, ticks are skipped until its run lock expires after the client's TTL.
//
// [Observer].Missed reports ticks that no replica ran, and ticks whose run was interrupted.
// [WithCatchUp] runs the first kind late. [ReadHistory] and [Why] return the status of each tick.
// docs/guarantees.md has the full list of limits.
//
// A run that loses its lock is not stopped by force; its context is canceled. The systems that it
// writes to should check Tick.Token, which grows from tick to tick. Under [OverlapAllow] a run has
// no lock, and only Shutdown, Cancel and WithTimeout cancel its context.
//
// # Acting on jobs
//
// [Pause], [Resume], [Trigger], [Rerun], [Cancel] and [Forget] act on a job across all replicas.
// They need only a client, so any process that reaches the nodes can call them.
//
// # Clocks
//
// The nodes' clocks decide when a tick is due. The Scheduler follows them, so a replica with a
// wrong clock still fires on time. Your own gocron scheduler follows the clock of its machine. If
// that clock is ahead by more than the job's interval, or behind by more than Grace, the replica
// wins no ticks of the job. It never takes a tick away from the others, and never repeats one.
//
// The default time zone is UTC. In a zone with daylight saving time,
// gocron.WithDaylightSavingsTimePolicy handles the times of day that are skipped in spring, and
// hourly crontabs lose one tick in autumn. docs/scheduling.md has the rules and the crontab syntax.
//
// # How a tick runs
//
//	winner  |-- claim --|-- commit --|-- run lock --| run ............ | unlock
//	others  |-- claim: held --.. 2, 4, 8 ms ..-- claim: committed: ErrTickTaken
//
// When a tick is due, every replica tries to acquire the job's claim lock, and reads the nodes'
// records of the tick in the same round. If no other replica can have committed the tick, the
// winner commits it on a majority of the nodes. It then acquires the run lock, releases the claim
// lock, and runs the job. The tick record outlives both locks.
//
// # Internal packages
//
// This package holds the API, the lifecycle, and the code that calls a job's function. Each
// package under schedule/internal answers one question:
//
//   - spec: when does a job fire?
//   - claim: which replica runs this tick? Every run starts with a claim.
//   - control: what have operators asked for? It follows pauses, cancels and requests for runs.
//   - recovery: what happens to missed and lost ticks? It catches up, retries or reports them.
//   - ticklog: how are repeated failures logged?
//   - gocronx: what must we know about gocron?
package schedule
