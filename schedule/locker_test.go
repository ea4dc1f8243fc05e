package schedule

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A lockerReplica is a process with a plain gocron scheduler and a Locker.
type lockerReplica struct {
	gocron.Scheduler
	fleet  *fleet
	name   string
	locker *Locker
	client *redlock.Client

	mu      sync.Mutex // guards refused
	refused []error
}

func (f *fleet) lockerReplica(name string, opts ...LockerOption) *lockerReplica {
	f.Helper()
	return f.lockerReplicaOn(f.client(name, 0), name, opts...)
}

// clientWithWarnings returns a client that writes its warnings to log.
func (f *fleet) clientWithWarnings(name string, log *logBuffer) *redlock.Client {
	f.Helper()
	handler := slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
	c, err := f.nodes.Client(redlock.Config{Identity: name, Logger: slog.New(handler)})
	f.must(err)
	return c
}

func (f *fleet) lockerReplicaOn(c *redlock.Client, name string, opts ...LockerOption) *lockerReplica {
	f.Helper()
	l, err := NewLocker(c, opts...)
	if err != nil {
		f.Fatal(err)
	}
	s, err := gocron.NewScheduler(gocron.WithDistributedLocker(l), gocron.WithLocation(time.UTC))
	if err != nil {
		f.Fatal(err)
	}
	return &lockerReplica{Scheduler: s, fleet: f, name: name, locker: l, client: c}
}

// job adds a job. A plain gocron task does not know its tick, so the task records the interval in
// which it started.
func (p *lockerReplica) job(
	name string, when gocron.JobDefinition, interval, takes time.Duration, opts ...gocron.JobOption,
) gocron.Job {
	p.fleet.Helper()
	task := func() {
		defer p.fleet.record.Begin(ticktest.Run{Job: name, Replica: p.name,
			At: spec.GridFloor(time.Now(), interval)})()
		time.Sleep(takes)
	}
	j, err := p.NewJob(when, gocron.NewTask(task), append(opts, gocron.WithName(name),
		gocron.WithEventListeners(gocron.AfterLockError(func(_ uuid.UUID, _ string, err error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.refused = append(p.refused, err)
		})))...)
	if err != nil {
		p.fleet.Fatal(err)
	}
	return j
}

func (p *lockerReplica) bind() {
	p.fleet.Helper()
	if err := p.locker.Bind(p); err != nil {
		p.fleet.Fatal(err)
	}
}

// refusals returns how many refusals match target.
func (p *lockerReplica) refusals(target error) (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, err := range p.refused {
		if errors.Is(err, target) {
			n++
		}
	}
	return n
}

func (p *lockerReplica) stop() {
	p.fleet.Helper()
	if err := p.Shutdown(); err != nil {
		p.fleet.Errorf("%s: Shutdown: %v", p.name, err)
	}
}

// drainTime lets runs finish before gocron shuts down. gocron's own wait would hang in a synctest
// bubble.
const drainTime = 500 * time.Millisecond

func TestBoundLockerRunsEachTickOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 5)
		var all []*lockerReplica
		for _, name := range names(3) {
			p := f.lockerReplica(name)
			p.job("early", everySecond(), time.Second, time.Millisecond)
			p.bind()
			p.Start()
			p.job("late", everySecond(), time.Second, 0) // discovered at its first Lock
			all = append(all, p)
		}
		time.Sleep(time.Minute + drainTime)
		for _, p := range all {
			p.stop()
		}
		f.record.Once(t)
		f.record.All(t, "early", f.due(time.Second))
		f.record.All(t, "late", f.due(time.Second))
		for _, p := range all {
			if other := len(p.refused) - p.refusals(ErrTickTaken); other > 0 {
				t.Errorf("%s: %d refusals for another reason: %v", p.name, other, p.refused)
			}
		}
	})
}

// Three replicas start 1.3 s apart and run a DurationJob of 5 s for 50 ticks. See gocron issues
// 841, 181 and 828.
func TestIntervalsThatStartApart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*lockerReplica
		var jobs []gocron.Job
		time.Sleep(5*time.Second + 300*time.Millisecond)
		for _, name := range names(3) {
			p := f.lockerReplica(name)
			jobs = append(jobs, p.job("job", gocron.DurationJob(5*time.Second), 5*time.Second, 0))
			p.bind()
			p.Start()
			all = append(all, p)
			time.Sleep(1300 * time.Millisecond)
		}
		time.Sleep(time.Until(f.began.Add(260*time.Second - 50*time.Millisecond)))
		for _, j := range jobs {
			if next, err := j.NextRun(); err != nil || next.Before(time.Now()) {
				t.Errorf("NextRun: got %v, %v", next, err)
			}
		}
		for _, p := range all {
			p.stop()
		}
		f.record.Once(t)
		f.record.All(t, "job", ticktest.Every(5*time.Second, f.began.Add(9*time.Second), time.Now()))
	})
}

// Three replicas in singleton mode run a task of 2.5 s every second, for 20 ticks. See gocron
// issues 925 and 538.
func TestSingletonModeQueuedRuns(t *testing.T) {
	t.Parallel()
	for _, mode := range []gocron.LimitMode{gocron.LimitModeWait, gocron.LimitModeReschedule} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			var all []*lockerReplica
			for _, name := range names(3) {
				p := f.lockerReplica(name)
				p.job("job", everySecond(), time.Second, 2500*time.Millisecond,
					gocron.WithSingletonMode(mode), gocron.WithLimitedRuns(1000))
				p.bind()
				p.Start()
				all = append(all, p)
			}
			time.Sleep(20*time.Second + drainTime)
			for _, p := range all {
				for _, j := range p.Jobs() {
					_ = p.RemoveJob(j.ID())
				}
			}
			time.Sleep(5 * time.Second)
			for _, p := range all {
				p.stop()
			}
			f.record.Once(t)
			f.record.Apart(t)
			if n := len(f.record.Runs("job")); n < 6 || n > 8 {
				t.Errorf("mode %v: %d runs of 2.5 s in 20 s", mode, n)
			}
		})
	}
}

// Update changes a job's schedule but keeps its name. The next tick must follow the new schedule,
// even if a crontab becomes an interval that starts at a different time on each replica.
func TestUpdatedJobs(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		const interval = 10 * time.Second
		var all []*lockerReplica
		var jobs []gocron.Job
		for _, name := range names(3) {
			p := f.lockerReplica(name)
			jobs = append(jobs, p.job("job", gocron.CronJob("@hourly", false), interval, 0))
			p.bind()
			p.Start()
			all = append(all, p)
		}
		update := func(when func() gocron.JobDefinition) { // not shared: gocron parses into it
			for i, p := range all {
				task := func() {
					f.record.Begin(ticktest.Run{Job: "job", Replica: p.name,
						At: spec.GridFloor(time.Now(), interval)})()
				}
				if _, err := p.Update(jobs[i].ID(), when(), gocron.NewTask(task),
					gocron.WithName("job")); err != nil {
					t.Error(err)
				}
				time.Sleep(300 * time.Millisecond)
			}
		}
		time.Sleep(time.Until(f.began.Add(10 * time.Minute)))
		// First ticks at 10:10.0, 10:10.3, 10:10.6.
		update(func() gocron.JobDefinition { return gocron.DurationJob(interval) })
		time.Sleep(time.Until(f.began.Add(11*time.Minute + 5*time.Second)))
		update(func() gocron.JobDefinition { return gocron.CronJob("15,35 * * * * *", true) })
		time.Sleep(time.Until(f.began.Add(12*time.Minute + 5*time.Second)))
		for _, p := range all {
			p.stop()
		}
		f.record.Once(t)
		at := func(min, s int) time.Time {
			return f.began.Add(time.Duration(min)*time.Minute + time.Duration(s)*time.Second)
		}
		f.record.All(t, "job", []time.Time{at(10, 10), at(10, 20), at(10, 30), at(10, 40), at(10, 50),
			at(11, 0), at(11, 10), at(11, 30)})
	})
}

// With limited runs, gocron cancels the context at the last run (gocron issue 925). Each replica
// runs one tick. The lock must still be released, and no tick may run twice.
func TestLimitedRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*lockerReplica
		for _, name := range names(3) {
			p := f.lockerReplica(name)
			if _, err := p.NewJob(everySecond(), gocron.NewTask(func(ctx context.Context) {
				at := spec.GridFloor(time.Now(), time.Second)
				defer f.record.Begin(ticktest.Run{Job: "job", Replica: name, At: at})()
				time.Sleep(300 * time.Millisecond)
				if err := ctx.Err(); err != nil {
					t.Errorf("%s: the task's context at its end: %v", name, err)
				}
				seen, err := backend.Open(p.client).Engine.Inspect(t.Context(), "ql:run:job")
				holder, votes, _ := quorum.Strongest(seen)
				if err != nil || votes < 2 || vote.Identity(holder) != name {
					t.Errorf("%s: the run lock at the task's end: %d votes of %q, %v", name, votes, holder, err)
				}
			}), gocron.WithName("job"), gocron.WithLimitedRuns(1)); err != nil {
				t.Fatal(err)
			}
			p.bind()
			p.Start()
			all = append(all, p)
		}
		time.Sleep(6*time.Second + drainTime)
		for _, p := range all {
			p.stop()
		}
		f.check()
		f.record.Apart(t)
		f.record.All(t, "job", f.due(time.Second)[:3])
	})
}

// gocron's RunNow has no scheduled time, so the Locker refuses the run and consumes no tick.
func TestRunNowOfPlainGocron(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.lockerReplica("a")
		j := p.job("job", everySecond(), time.Second, 0)
		p.bind()
		p.Start()
		for range 20 {
			time.Sleep(370 * time.Millisecond)
			if err := j.RunNow(); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(drainTime)
		ended := time.Now()
		p.stop()
		f.record.Once(t)
		f.record.All(t, "job", ticktest.Every(time.Second, f.began, ended))
		if n := p.refusals(redlock.ErrInvalid); n < 15 {
			t.Errorf("%d of 20 were refused as unscheduled: %v", n, p.refused)
		}
	})
}

func TestBindValidation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.lockerReplica("a")
		twice := p.job("twice", everySecond(), time.Second, 0)
		p.job("twice", everySecond(), time.Second, 0)
		random := p.job("random", gocron.DurationRandomJob(time.Second, 2*time.Second), time.Second, 0)
		short := p.job("short", gocron.DurationJob(50*time.Millisecond), time.Second, 0)
		near := p.job("near", gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(
			time.Now().Add(time.Hour), time.Now().Add(time.Hour+20*time.Millisecond))), time.Second, 0)
		err := p.locker.Bind(p)
		for _, name := range []string{"twice", "random", "short", "near"} {
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), name) {
				t.Errorf("Bind: got %v, want one that names %q", err, name)
			}
		}
		if err := p.locker.Bind(nil); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("Bind(nil): got %v", err)
		}
		for _, j := range []gocron.Job{twice, random, short, near} {
			_ = p.RemoveJob(j.ID())
		}
		p.bind()
		if err := p.locker.Bind(p); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("Bind again: got %v", err)
		}
		// After Bind, Lock rejects the duplicate name within 50 ms.
		p.job("twice", everySecond(), time.Second, 0)
		p.Start()
		time.Sleep(50*time.Millisecond + 2*time.Second + drainTime)
		if n := p.refusals(redlock.ErrInvalid); n < 2 {
			t.Errorf("%d refusals of a name that two jobs share: %v", n, p.refused)
		}
		p.stop()
	})
}

// gocron silently drops a run that the locker refuses. The Locker warns about a job that never runs
// because its name is a duplicate, but not about a job that another replica runs.
func TestLockerWarnsOfJobsThatCannotRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var text logBuffer
		p, other := f.lockerReplicaOn(f.clientWithWarnings("a", &text), "a"), f.lockerReplica("b")
		for _, p := range []*lockerReplica{p, other} {
			p.bind()
			p.job("fine", everySecond(), time.Second, 0)
			p.Start()
		}
		time.Sleep(3*time.Second + drainTime)
		if len(text.String()) > 0 {
			t.Errorf("logged for healthy jobs: %s", text.String())
		}
		p.job("twice", everySecond(), time.Second, 0)
		p.job("twice", everySecond(), time.Second, 0)
		time.Sleep(time.Second)
		p.stop()
		other.stop()
		if got := text.String(); !strings.Contains(got, "level=WARN") ||
			!strings.Contains(got, "two jobs share this name") || strings.Contains(got, "fine") {
			t.Errorf("logged: %s", got)
		}
	})
}

func TestLockerValidation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.lockerReplica("a")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		var none context.Context
		for name, lock := range map[string]func() (gocron.Lock, error){
			"no context": func() (gocron.Lock, error) { return p.locker.Lock(none, "j") },
			"no name":    func() (gocron.Lock, error) { return p.locker.Lock(t.Context(), "") },
		} {
			if _, err := lock(); !errors.Is(err, redlock.ErrInvalid) {
				t.Errorf("%s: got %v, want ErrInvalid", name, err)
			}
		}
		if _, err := p.locker.Lock(ended, "j"); !errors.Is(err, context.Canceled) {
			t.Errorf("a context that has ended: got %v", err)
		}
		p.bind()
		if _, err := p.locker.Lock(t.Context(), "j"); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("no such job: got %v", err)
		}
		p.stop()
		for _, opt := range []LockerOption{nil, WithGrace(0), WithGrace(1), WithSpacing(-1),
			WithSpacing(time.Hour)} {
			if _, err := NewLocker(f.client("b", 0), opt); !errors.Is(err, redlock.ErrInvalid) {
				t.Errorf("NewLocker: got %v", err)
			}
		}
		if _, err := NewLocker(nil); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("NewLocker: got %v", err)
		}
	})
}

// An unbound Locker allows one run at a time. Even after a short run, it refuses runs until the
// spacing has passed.
func TestUnboundLocker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*lockerReplica
		for i, name := range names(3) {
			p := f.lockerReplica(name)
			p.job("job", everySecond(), time.Second, time.Duration(i)*time.Millisecond)
			p.Start()
			all = append(all, p)
		}
		time.Sleep(30*time.Second + drainTime)
		for _, p := range all {
			p.stop()
		}
		f.record.Once(t)
		f.record.All(t, "job", f.due(time.Second))
		for _, p := range all {
			for _, err := range p.refused {
				wantIs(t, err, takenErrors, redlock.ErrNoQuorum)
			}
		}
	})
}

// If a replica dies during its run, the next tick waits until its lock has expired, and no longer.
func TestReplicasThatDie(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		c := f.client("dead", 0)
		l, err := NewLocker(c)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Lock(t.Context(), "job"); err != nil {
			t.Fatal(err)
		}
		for _, n := range f.nodes.Nodes() {
			n.Cut(c)
		}
		p := f.lockerReplica("a")
		p.job("job", everySecond(), time.Second, 0)
		p.bind()
		p.Start()
		time.Sleep(20*time.Second + drainTime)
		p.stop()
		runs := f.record.Runs("job")
		if len(runs) < 9 || runs[0].Began.Sub(f.began) > 12*time.Second {
			t.Errorf("%d runs: %v", len(runs), runs)
		}
	})
}

// A Locker uses the local clock. If that clock is ahead by more than the job's interval, the
// replica wins no tick. Other replicas, if there are any, run all ticks.
func TestLockerWarnsOfAClockThatIsAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		log := new(logBuffer)
		p := f.lockerReplicaOn(f.clientWithWarnings("a", log), "a")
		f.nodes.StepClock(p.client, 3*time.Second)
		p.job("job", everySecond(), time.Second, 0)
		p.bind()
		p.Start()
		time.Sleep(30*time.Second + drainTime)
		p.stop()
		if got := log.lines(`level=WARN msg="schedule: tick not run`); len(got) != 1 ||
			!strings.Contains(got[0], "too early") {
			t.Errorf("%d ticks were refused, and it logged %q, want one line with the cause",
				p.refusals(ErrTickTooEarly), got)
		}
	})
}

func TestStoppingLockerRunsTheTickThatItIsCommitting(t *testing.T) {
	withFleet(t, func(f *fleet) {
		const trip = 20 * time.Millisecond
		for _, n := range f.nodes.Nodes() {
			n.Delay(trip)
		}
		log := new(logBuffer)
		p := f.lockerReplicaOn(f.clientWithWarnings("a", log), "a")
		p.job("job", everyMinute(), time.Minute, 0)
		p.bind()
		p.Start()
		f.sleepUntil(2*time.Minute + trip + trip/4)
		p.stop()
		f.wantRunsAfter(time.Minute, 2*time.Minute)
		const want = `canceled context" job=job at=2000-01-01T00:02:00`
		if got := log.lines(want); len(got) != 1 {
			f.Errorf("got the warnings %q, want one with %s", log.lines("WARN"), want)
		}
	})
}
