// Package schedule runs gocron jobs on several replicas, each tick on one of them.
//
//	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{rdb}})
//	s, err := schedule.New(client)
//	_, err = s.Add("report", gocron.CronJob("0 * * * *", false), run)
//	s.Start()
//	defer s.Shutdown(ctx) // waits for running jobs until ctx ends
//
// A replica is one process of your service, and every replica runs this same program. A node is
// one Redis server or Redis Cluster. A tick is one job at one scheduled time, in whole
// milliseconds.
//
// A tick runs at most once, even if replicas crash or have wrong clocks and nodes restart, unless
// you ask for more with [WithAttempts], [WithCatchUpAfterRestart] or [Rerun]. docs/guarantees.md
// lists the assumptions and exceptions, such as a restart that a server hides. A tick runs once if
// one replica and a majority of the nodes are healthy when it is due.
//
// A job that writes to your SQL database can instead commit each tick exactly once, so that faults
// only delay it; see [WithExactlyOnce] and docs/exactly-once.md.
//
// All replicas need the same job names, schedules and options. Add rejects schedules that would
// fire at different times on different replicas. Intervals and @every count from the Unix epoch,
// not from the start of a replica. Every second day, week or month counts from [WithStartAt].
//
// Jobs that change at run time can stay in your database; see [WithSource] and docs/database.md.
// For many jobs that are due together, see [WithSpread] and [WithConcurrency].
//
// docs/scheduling.md is the guide. Package status serves a status page, metrics and a health check.
// Package redlocktest provides in-memory nodes for tests; the examples use them.
//
// # When something goes wrong
//
// By default, a failure is logged and recorded, and the next tick runs as usual. Options of
// [Scheduler.Add] change that:
//
//   - [WithTimeout] cancels the context of a run that hangs.
//   - [WithRetry] calls the job again after an error, on the same replica.
//   - [WithAttempts] starts the tick again after its replica has crashed or shut down.
//   - [WithCatchUp] runs a tick late if no replica ran it in time.
//
// [Pause], [Resume], [Trigger], [Rerun], [Cancel], [DropCatchUp] and [Forget] act on a job across
// all replicas. [ReadJobs], [ReadHistory] and [Why] return the status of jobs and ticks. These
// functions need only a client, so any process that reaches the nodes can call them.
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
// A tick is skipped while its job is paused, and by default while the previous run is in progress;
// see [Overlap]. It is missed if no replica can start it within its Grace; see [WithGrace]. It is
// lost if its replica dies, because "at most once" takes priority. [Observer].Missed reports missed
// and lost ticks. docs/guarantees.md lists all causes.
//
// A run that loses its lock is not stopped by force; its context is canceled. The systems that it
// writes to should check Tick.Token, which grows from tick to tick. Under [OverlapAllow] a run has
// no lock, and only Shutdown, Cancel and WithTimeout cancel its context.
//
// # Clocks
//
// The nodes' clocks decide when a tick is due. The Scheduler follows them, so a replica with a
// wrong clock still fires on time. Your own gocron scheduler follows the clock of its machine. If
// that clock is ahead by more than the job's interval, or behind by more than Grace, the replica
// wins no ticks of the job. It never takes a tick away from the others, and never repeats one.
//
// The default time zone is UTC. In a zone with daylight saving time,
// gocron.WithDaylightSavingsTimePolicy handles the times of day that are skipped in spring.
// docs/guarantees.md has those rules, and docs/scheduling.md the crontab syntax.
//
// # Advanced
//
// Most services need none of [WithCatchUpAfterRestart], [WithGocron], [WithSpacing], [WithGuard]
// and [Elector.AsLocker].
//
// docs/design.md follows a tick from its claim to its result.
package schedule
