package ticksim

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jonboulle/clockwork"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// mixedRunTime is how long each run of a mix takes.
const mixedRunTime = 50 * time.Millisecond

// A mixedReplica is a process of a mixedService. It uses the library as the guides do, with the
// default options.
type mixedReplica struct {
	service *mixedService
	name    string
	clock   *skewedClock
	client  *redlock.Client

	scheduler *schedule.Scheduler // nil if the replica has its own gocron scheduler
	gocron    gocron.Scheduler
	elector   *schedule.Elector
	stopping  atomic.Bool
	granted   sync.Map // by job: the tick that gocron may now run, which it does not pass to the task
}

func (s *mixedService) connect(name string, clk *skewedClock) *redlock.Client {
	var nodes []redisnode.Node
	for _, n := range s.nodes {
		nodes = append(nodes, n.Link())
	}
	warnings := slog.NewTextHandler(&s.progress.warnings, &slog.HandlerOptions{Level: slog.LevelWarn})
	logger := slog.New(slog.NewMultiHandler(s.trace.Logger(name).Handler(),
		warnings.WithAttrs([]slog.Attr{slog.String("replica", name)})))
	cfg := redlock.Config{Identity: name, TTL: s.mix.TTL, Logger: logger,
		Observer: &redlock.Observer{Lost: func(e redlock.Event) {
			s.progress.Errorf("%s lost the lock %s: %v", name, e.Name, e.Err)
		}}}
	return newClient(cfg, nodes, clk)
}

func (s *mixedService) startReplica() *mixedReplica {
	s.started++
	r := &mixedReplica{service: s, name: fmt.Sprint("r", s.started), clock: &skewedClock{}}
	skew := s.mix.Skew(s.rand(progressStream + uint64(s.started)))
	s.trace.Printf(r.name, "starts with a clock offset of %v", skew)
	r.clock.offset.Store(int64(skew))
	r.client = s.connect(r.name, r.clock)
	switch s.mix.Use {
	case useElector:
		r.startElector()
	case useNewScheduler:
		r.startOnLocker()
	case useScheduler:
		r.startScheduler(r.jobs())
	case useConcurrency:
		r.startScheduler(r.jobs(), schedule.WithConcurrency(4))
	case useSource:
		r.startScheduler(nil, schedule.WithSource(r.load, time.Minute))
	case useExactlyOnce:
		r.startScheduler(r.jobs(), schedule.WithCheckpoints(&s.store))
	}
	return r
}

// jobs returns the jobs with the given names, or all jobs.
func (r *mixedReplica) jobs(names ...string) (jobs []schedule.Job) {
	m := r.service.mix
	if len(names) == 0 {
		names = m.jobNames()
	}
	j := schedule.Job{When: gocron.CronJob("* * * * *", false), Run: r.run}
	if m.Every < time.Minute {
		j.When = gocron.CronJob(fmt.Sprintf("*/%d * * * * *", m.Every/time.Second), true)
	}
	if m.Use == useExactlyOnce {
		j.Run, j.Options = r.runInTransaction, []schedule.JobOption{schedule.WithExactlyOnce()}
	}
	for _, name := range names {
		j.Name = name
		jobs = append(jobs, j)
	}
	return jobs
}

// load is the replica's Source.
func (r *mixedReplica) load(_ context.Context, names ...string) ([]schedule.Job, error) {
	time.Sleep(2 * time.Millisecond)
	return r.jobs(names...), nil
}

// run is the task of a job. It counts as a run only if its context lasts until the work is done.
func (r *mixedReplica) run(ctx context.Context, tick schedule.Tick) error {
	task := mixedTask{by: r.name, at: time.Now(), began: ctx.Err() == nil}
	task.done = task.began && clock.Sleep(ctx, mixedRunTime)
	r.service.progress.onTask(tick, task)
	return ctx.Err()
}

func (r *mixedReplica) runInTransaction(ctx context.Context, tick schedule.Tick) error {
	if !clock.Sleep(ctx, mixedRunTime) {
		return ctx.Err()
	}
	return checkpointtest.OnCommit(ctx, func() {
		r.service.progress.onTask(tick, mixedTask{by: r.name, began: true, done: true})
	})
}

func (r *mixedReplica) startScheduler(jobs []schedule.Job, opts ...schedule.Option) {
	opts = append(opts, schedule.WithObserver(&schedule.Observer{Skipped: func(e schedule.TickEvent) {
		r.service.progress.onAnswer(e.Tick, hookAnswer{by: r.name, err: e.Err})
	}}))
	r.scheduler = orPanic(schedule.New(r.client, opts...))
	for _, j := range jobs {
		orPanic(r.scheduler.Add(j.Name, j.When, j.Run, j.Options...))
	}
	r.scheduler.Start()
}

type jobNameKey struct{}

func (r *mixedReplica) startElector() {
	r.elector = orPanic(schedule.NewElector(r.client, "cron"))
	r.gocron = orPanic(gocron.NewScheduler(gocron.WithDistributedElector(r),
		gocron.WithLocation(time.UTC),
		gocron.WithClock(offsetClock{clockwork.NewRealClock(), r.clock})))
	for _, j := range r.jobs() {
		task := gocron.NewTask(func(ctx context.Context) error {
			tick, _ := r.granted.Load(j.Name)
			return j.Run(ctx, tick.(schedule.Tick))
		})
		orPanic(r.gocron.NewJob(j.When, task, gocron.WithName(j.Name),
			gocron.WithContext(context.WithValue(context.Background(), jobNameKey{}, j.Name))))
	}
	r.gocron.Start()
}

// startOnLocker starts the jobs on a scheduler from Locker.NewScheduler. Of any three jobs, two
// have an interval instead of their crontab.
func (r *mixedReplica) startOnLocker() {
	s := r.service
	locker := orPanic(schedule.NewLocker(r.client, schedule.WithMissed(s.progress.onMissed)))
	r.gocron = orPanic(locker.NewScheduler(gocron.WithLocation(time.UTC),
		gocron.WithClock(offsetClock{clockwork.NewRealClock(), r.clock})))
	listener := onFailedClaim(func(e schedule.TickEvent) {
		s.progress.onAnswer(e.Tick, hookAnswer{by: r.name, err: e.Err, stopped: r.stopping.Load()})
	})
	for i, j := range r.jobs() {
		schedules := []gocron.JobDefinition{gocron.DurationJob(s.mix.Every),
			gocron.CronJob(fmt.Sprint("@every ", s.mix.Every), false), j.When}
		opts := []gocron.JobOption{gocron.WithName(j.Name), listener}
		if i < s.mix.AtStart {
			opts = append(opts, gocron.WithStartAt(gocron.WithStartImmediately()))
			s.progress.starts.expect(r.name, j.Name)
		}
		task := taskOf(j.Run)
		orPanic(r.gocron.NewJob(schedules[i%len(schedules)], task, opts...))
	}
	r.gocron.Start()
}

// IsLeader passes gocron's question on to the Elector.
func (r *mixedReplica) IsLeader(ctx context.Context) error {
	tick := r.dueTick(ctx.Value(jobNameKey{}).(string))
	err := r.elector.IsLeader(ctx)
	r.recordAnswer(ctx, tick, err)
	return err
}

func (r *mixedReplica) dueTick(job string) schedule.Tick {
	return schedule.Tick{Job: job, At: r.clock.wallTime().Truncate(r.service.mix.Every)}
}

func (r *mixedReplica) recordAnswer(ctx context.Context, tick schedule.Tick, err error) {
	if err == nil {
		r.granted.Store(tick.Job, tick)
	}
	r.service.progress.onAnswer(tick, hookAnswer{by: r.name, err: err, stopped: ctx.Err() != nil})
}

// stop shuts the replica down cleanly.
func (r *mixedReplica) stop() {
	r.service.trace.Printf(r.name, "stops")
	r.stopping.Store(true)
	if r.scheduler != nil {
		_ = r.scheduler.Shutdown(context.Background())
	} else {
		_ = r.gocron.Shutdown()
	}
	if r.elector != nil {
		_ = r.elector.Close()
	}
	_ = r.client.Close()
}

// An offsetClock is a wrong clock for gocron.
type offsetClock struct {
	clockwork.Clock
	skewed *skewedClock
}

func (c offsetClock) Now() time.Time { return c.skewed.wallTime() }

func (c offsetClock) AfterFunc(d time.Duration, fire func()) clockwork.Timer {
	return c.Clock.AfterFunc(d+time.Microsecond, fire) // gocron repeats a tick that is not past
}
