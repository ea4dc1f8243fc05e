package locker_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/fleettest"
	"github.com/quorumlock/quorumlock/schedule/internal/lockertest"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// drainTime lets runs finish before gocron shuts down. gocron's own wait would hang in a synctest
// bubble.
const drainTime = 500 * time.Millisecond

func TestBoundLockerRunsEachTickOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 5)
		var all []*lockertest.Replica
		for _, name := range lockertest.Names(3) {
			p := f.Replica(name)
			p.Job("early", lockertest.EverySecond(), time.Second, time.Millisecond)
			p.Bind()
			p.Start()
			p.Job("late", lockertest.EverySecond(), time.Second, 0) // discovered at its first Lock
			all = append(all, p)
		}
		time.Sleep(time.Minute + drainTime)
		for _, p := range all {
			p.Stop()
		}
		f.Record.Once(t)
		f.Record.All(t, "early", f.Due(time.Second))
		f.Record.All(t, "late", f.Due(time.Second))
		for _, p := range all {
			if other := len(p.Refused()) - p.Refusals(schedule.ErrTickTaken); other > 0 {
				t.Errorf("%s: %d refusals for another reason: %v", p.Name, other, p.Refused())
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
		var all []*lockertest.Replica
		var jobs []gocron.Job
		time.Sleep(5*time.Second + 300*time.Millisecond)
		for _, name := range lockertest.Names(3) {
			p := f.Replica(name)
			jobs = append(jobs, p.Job("job", gocron.DurationJob(5*time.Second), 5*time.Second, 0))
			p.Bind()
			p.Start()
			all = append(all, p)
			time.Sleep(1300 * time.Millisecond)
		}
		time.Sleep(time.Until(f.Began.Add(260*time.Second - 50*time.Millisecond)))
		for _, j := range jobs {
			if next, err := j.NextRun(); err != nil || next.Before(time.Now()) {
				t.Errorf("NextRun: got %v, %v", next, err)
			}
		}
		for _, p := range all {
			p.Stop()
		}
		f.Record.Once(t)
		f.Record.All(t, "job", ticktest.Every(5*time.Second, f.Began.Add(9*time.Second), time.Now()))
	})
}

// Three replicas in singleton mode run a task of 2.5 s every second, for 20 ticks. See gocron
// issues 925 and 538.
func TestSingletonModeQueuedRuns(t *testing.T) {
	t.Parallel()
	for _, mode := range []gocron.LimitMode{gocron.LimitModeWait, gocron.LimitModeReschedule} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			var all []*lockertest.Replica
			for _, name := range lockertest.Names(3) {
				p := f.Replica(name)
				p.Job("job", lockertest.EverySecond(), time.Second, 2500*time.Millisecond,
					gocron.WithSingletonMode(mode), gocron.WithLimitedRuns(1000))
				p.Bind()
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
				p.Stop()
			}
			f.Record.Once(t)
			f.Record.Apart(t)
			if n := len(f.Record.Runs("job")); n < 6 || n > 8 {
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
		var all []*lockertest.Replica
		var jobs []gocron.Job
		for _, name := range lockertest.Names(3) {
			p := f.Replica(name)
			jobs = append(jobs, p.Job("job", gocron.CronJob("@hourly", false), interval, 0))
			p.Bind()
			p.Start()
			all = append(all, p)
		}
		update := func(when func() gocron.JobDefinition) { // not shared: gocron parses into it
			for i, p := range all {
				task := func() {
					f.Record.Begin(ticktest.Run{Job: "job", Replica: p.Name,
						At: spec.LastOnGrid(time.Now(), interval)})()
				}
				if _, err := p.Update(jobs[i].ID(), when(), gocron.NewTask(task),
					gocron.WithName("job")); err != nil {
					t.Error(err)
				}
				time.Sleep(300 * time.Millisecond)
			}
		}
		time.Sleep(time.Until(f.Began.Add(10 * time.Minute)))
		// First ticks at 10:10.0, 10:10.3, 10:10.6.
		update(func() gocron.JobDefinition { return gocron.DurationJob(interval) })
		time.Sleep(time.Until(f.Began.Add(11*time.Minute + 5*time.Second)))
		update(func() gocron.JobDefinition { return gocron.CronJob("15,35 * * * * *", true) })
		time.Sleep(time.Until(f.Began.Add(12*time.Minute + 5*time.Second)))
		for _, p := range all {
			p.Stop()
		}
		f.Record.Once(t)
		at := func(min, s int) time.Time {
			return f.Began.Add(time.Duration(min)*time.Minute + time.Duration(s)*time.Second)
		}
		f.Record.All(t, "job", []time.Time{at(10, 10), at(10, 20), at(10, 30), at(10, 40), at(10, 50),
			at(11, 0), at(11, 10), at(11, 30)})
	})
}

// With limited runs, gocron cancels the context at the last run (gocron issue 925). Each replica
// runs one tick. The lock must still be released, and no tick may run twice.
func TestLimitedRuns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*lockertest.Replica
		for _, name := range lockertest.Names(3) {
			p := f.Replica(name)
			if _, err := p.NewJob(lockertest.EverySecond(), gocron.NewTask(func(ctx context.Context) {
				at := spec.LastOnGrid(time.Now(), time.Second)
				defer f.Record.Begin(ticktest.Run{Job: "job", Replica: name, At: at})()
				time.Sleep(300 * time.Millisecond)
				if err := ctx.Err(); err != nil {
					t.Errorf("%s: the task's context at its end: %v", name, err)
				}
				seen, err := backend.Open(p.Client).Engine.Inspect(t.Context(), "ql:run:job")
				holder, votes, _ := quorum.Strongest(seen)
				if err != nil || votes < 2 || vote.Identity(holder) != name {
					t.Errorf("%s: the run lock at the task's end: %d votes of %q, %v", name, votes, holder, err)
				}
			}), gocron.WithName("job"), gocron.WithLimitedRuns(1)); err != nil {
				t.Fatal(err)
			}
			p.Bind()
			p.Start()
			all = append(all, p)
		}
		time.Sleep(6*time.Second + drainTime)
		for _, p := range all {
			p.Stop()
		}
		f.Record.Once(f)
		f.Record.Ordered(f)
		f.Record.Apart(t)
		f.Record.All(t, "job", f.Due(time.Second)[:3])
	})
}

// gocron's RunNow has no scheduled time, so the Locker refuses the run and consumes no tick.
func TestRunNowOfPlainGocron(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.Replica("a")
		j := p.Job("job", lockertest.EverySecond(), time.Second, 0)
		p.Bind()
		p.Start()
		for range 20 {
			time.Sleep(370 * time.Millisecond)
			if err := j.RunNow(); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(drainTime)
		ended := time.Now()
		p.Stop()
		f.Record.Once(t)
		f.Record.All(t, "job", ticktest.Every(time.Second, f.Began, ended))
		if n := p.Refusals(redlock.ErrInvalid); n < 15 {
			t.Errorf("%d of 20 were refused as unscheduled: %v", n, p.Refused())
		}
	})
}

func TestBindValidation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		p := f.Replica("a")
		twice := p.Job("twice", lockertest.EverySecond(), time.Second, 0)
		p.Job("twice", lockertest.EverySecond(), time.Second, 0)
		random := p.Job("random", gocron.DurationRandomJob(time.Second, 2*time.Second), time.Second, 0)
		short := p.Job("short", gocron.DurationJob(50*time.Millisecond), time.Second, 0)
		near := p.Job("near", gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(
			time.Now().Add(time.Hour), time.Now().Add(time.Hour+20*time.Millisecond))), time.Second, 0)
		err := p.Locker.Bind(p)
		for _, name := range []string{"twice", "random", "short", "near"} {
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), name) {
				t.Errorf("Bind: got %v, want one that names %q", err, name)
			}
		}
		if err := p.Locker.Bind(nil); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("Bind(nil): got %v", err)
		}
		for _, j := range []gocron.Job{twice, random, short, near} {
			_ = p.RemoveJob(j.ID())
		}
		p.Bind()
		if err := p.Locker.Bind(p); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("Bind again: got %v", err)
		}
		// After Bind, Lock rejects the duplicate name within 50 ms.
		p.Job("twice", lockertest.EverySecond(), time.Second, 0)
		p.Start()
		time.Sleep(50*time.Millisecond + 2*time.Second + drainTime)
		if n := p.Refusals(redlock.ErrInvalid); n < 2 {
			t.Errorf("%d refusals of a name that two jobs share: %v", n, p.Refused())
		}
		p.Stop()
	})
}

// gocron silently drops a run that the locker refuses. The Locker warns about a job that never runs
// because its name is a duplicate, but not about a job that another replica runs.
func TestLockerWarnsOfJobsThatCannotRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var text logtest.Buffer
		p, other := f.ReplicaOn(f.clientWithWarnings("a", &text), "a"), f.Replica("b")
		for _, p := range []*lockertest.Replica{p, other} {
			p.Bind()
			p.Job("fine", lockertest.EverySecond(), time.Second, 0)
			p.Start()
		}
		time.Sleep(3*time.Second + drainTime)
		if len(text.String()) > 0 {
			t.Errorf("logged for healthy jobs: %s", text.String())
		}
		p.Job("twice", lockertest.EverySecond(), time.Second, 0)
		p.Job("twice", lockertest.EverySecond(), time.Second, 0)
		time.Sleep(time.Second)
		p.Stop()
		other.Stop()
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
		p := f.Replica("a")
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		var none context.Context
		for name, lock := range map[string]func() (gocron.Lock, error){
			"no context": func() (gocron.Lock, error) { return p.Locker.Lock(none, "j") },
			"no name":    func() (gocron.Lock, error) { return p.Locker.Lock(t.Context(), "") },
		} {
			if _, err := lock(); !errors.Is(err, redlock.ErrInvalid) {
				t.Errorf("%s: got %v, want ErrInvalid", name, err)
			}
		}
		if _, err := p.Locker.Lock(ended, "j"); !errors.Is(err, context.Canceled) {
			t.Errorf("a context that has ended: got %v", err)
		}
		p.Bind()
		if _, err := p.Locker.Lock(t.Context(), "j"); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("no such job: got %v", err)
		}
		p.Stop()
		for _, opt := range []schedule.LockerOption{nil, schedule.WithGrace(0), schedule.WithGrace(1),
			schedule.WithSpacing(-1),
			schedule.WithSpacing(time.Hour)} {
			if _, err := schedule.NewLocker(f.Client("b", 0), opt); !errors.Is(err, redlock.ErrInvalid) {
				t.Errorf("NewLocker: got %v", err)
			}
		}
		if _, err := schedule.NewLocker(nil); !errors.Is(err, redlock.ErrInvalid) {
			t.Errorf("NewLocker: got %v", err)
		}
	})
}

// WithSpacing accepts a duration that WithMinHold refuses.
func TestASpacingWithoutAUnitStopsNoJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		locker, err := schedule.NewLocker(newFleet(t, 1).Client("a", 0), schedule.WithSpacing(5))
		if err != nil {
			t.Fatal(err)
		}
		lock, err := locker.Lock(t.Context(), "j")
		if err != nil {
			t.Fatal(err)
		}
		if err := lock.Unlock(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// An unbound Locker allows one run at a time. Even after a short run, it refuses runs until the
// spacing has passed.
func TestUnboundLocker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		var all []*lockertest.Replica
		for i, name := range lockertest.Names(3) {
			p := f.Replica(name)
			p.Job("job", lockertest.EverySecond(), time.Second, time.Duration(i)*time.Millisecond)
			p.Start()
			all = append(all, p)
		}
		time.Sleep(30*time.Second + drainTime)
		for _, p := range all {
			p.Stop()
		}
		f.Record.Once(t)
		f.Record.All(t, "job", f.Due(time.Second))
		for _, p := range all {
			for _, err := range p.Refused() {
				fleettest.WantIs(t, err, takenErrors, redlock.ErrNoQuorum)
			}
		}
	})
}

// If a replica dies during its run, the next tick waits until its lock has expired, and no longer.
func TestReplicasThatDie(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		c := f.Client("dead", 0)
		l, err := schedule.NewLocker(c)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Lock(t.Context(), "job"); err != nil {
			t.Fatal(err)
		}
		for _, n := range f.Nodes.Nodes() {
			n.Cut(c)
		}
		p := f.Replica("a")
		p.Job("job", lockertest.EverySecond(), time.Second, 0)
		p.Bind()
		p.Start()
		time.Sleep(20*time.Second + drainTime)
		p.Stop()
		runs := f.Record.Runs("job")
		if len(runs) < 9 || runs[0].Began.Sub(f.Began) > 12*time.Second {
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
		log := new(logtest.Buffer)
		p := f.ReplicaOn(f.clientWithWarnings("a", log), "a")
		f.Nodes.StepClock(p.Client, 3*time.Second)
		p.Job("job", lockertest.EverySecond(), time.Second, 0)
		p.Bind()
		p.Start()
		time.Sleep(30*time.Second + drainTime)
		p.Stop()
		if got := log.Lines(`level=WARN msg="schedule: tick not run`); len(got) != 1 ||
			!strings.Contains(got[0], "too early") {
			t.Errorf("%d ticks were refused, and it logged %q, want one line with the cause",
				p.Refusals(schedule.ErrTickTooEarly), got)
		}
	})
}

func TestStoppingLockerRunsTheTickThatItIsCommitting(t *testing.T) {
	withFleet(t, func(f *fleet) {
		const trip = 20 * time.Millisecond
		for _, n := range f.Nodes.Nodes() {
			n.Delay(trip)
		}
		log := new(logtest.Buffer)
		p := f.ReplicaOn(f.clientWithWarnings("a", log), "a")
		p.Job("job", lockertest.EveryMinute(), time.Minute, 0)
		p.Bind()
		p.Start()
		f.SleepUntil(2*time.Minute + trip + trip/4)
		p.Stop()
		f.WantRunsAfter(time.Minute, 2*time.Minute)
		const want = `canceled context" job=job at=2000-01-01T00:02:00`
		if got := log.Lines(want); len(got) != 1 {
			f.Errorf("got the warnings %q, want one with %s", log.Lines("WARN"), want)
		}
	})
}

func TestABoundLockerLogsAnUnconfirmedResult(t *testing.T) {
	withFleet(t, func(f *fleet) {
		log := new(logtest.Buffer)
		p := f.Bound(f.clientWithWarnings("a", log), lockertest.EveryMinute())
		f.CutBetween(1.15, 1.5, p.Client)
		p.Stop()
		if len(log.Lines("job=job at=2000-01-01T00:01:00.000Z result=ended")) != 1 {
			f.Errorf("got %s, want one line with the result", log)
		}
	})
}
