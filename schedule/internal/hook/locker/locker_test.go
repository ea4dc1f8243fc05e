package locker_test

import (
	"context"
	"errors"
	"slices"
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
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

// drainTime lets runs finish before gocron shuts down. gocron's own wait would hang in a synctest
// bubble.
const drainTime = 500 * time.Millisecond

func TestLockerRunsEachTickOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 5)
		var all []*lockertest.Replica
		for _, name := range lockertest.Names(3) {
			p := f.Replica(name)
			p.Job("early", lockertest.EverySecond(), time.Second, time.Millisecond)
			p.Start()
			p.Job("late", lockertest.EverySecond(), time.Second, 0)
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

func TestALockerLogsAnUnconfirmedResult(t *testing.T) {
	withFleet(t, func(f *fleet) {
		log := new(logtest.Buffer)
		p := f.Started(f.clientWithWarnings("a", log), lockertest.EveryMinute())
		f.CutBetween(1.15, 1.5, p.Client)
		p.Stop()
		if len(log.Lines("job=job at=2000-01-01T00:01:00.000Z result=succeeded")) != 1 {
			f.Errorf("got %s, want one line with the result", log)
		}
	})
}

func TestNewLockerRejectsInvalidArguments(t *testing.T) {
	withFleet(t, func(f *fleet) {
		c := f.Client("a", 0)
		for name, opt := range map[string]schedule.LockerOption{
			"is nil": nil, "WithGrace(0s)": schedule.WithGrace(0), "WithGrace(1ns)": schedule.WithGrace(1),
		} {
			_, err := schedule.NewLocker(c, opt)
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), name) {
				f.Errorf("got %v, want ErrInvalid with %q", err, name)
			}
		}
		if _, err := schedule.NewLocker(nil); !errors.Is(err, redlock.ErrInvalid) {
			f.Errorf("without a client: got %v, want ErrInvalid", err)
		}
	})
}

func TestNewJobRejectsTicksThatReplicasCannotTellApart(t *testing.T) {
	withFleet(t, func(f *fleet) {
		p := f.Replica("a")
		defer p.Stop()
		p.Job("twice", lockertest.EverySecond(), time.Second, 0)
		soon := time.Now().Add(time.Hour)
		near := gocron.OneTimeJobStartDateTimes(soon, soon.Add(20*time.Millisecond))
		for name, when := range map[string]gocron.JobDefinition{
			"twice":  lockertest.EverySecond(),
			"random": gocron.DurationRandomJob(time.Second, 2*time.Second),
			"short":  gocron.DurationJob(50 * time.Millisecond),
			"near":   gocron.OneTimeJob(near),
		} {
			_, err := p.NewJob(when, gocron.NewTask(func() {}), gocron.WithName(name))
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), name) {
				f.Errorf("got %v, want ErrInvalid that names %q", err, name)
			}
		}
	})
}

// If a replica dies during its run, the job waits until its lock has expired, and no longer.
func TestReplicasThatDie(t *testing.T) {
	withFleet(t, func(f *fleet) {
		dead := f.Started(f.Client("dead", 0), lockertest.EverySecond())
		defer dead.Stop()
		f.SleepUntil(time.Minute + drainTime)
		f.Cut(dead.Client)
		died := time.Now()
		p := f.Replica("a")
		p.Job("job", lockertest.EverySecond(), time.Second, 0)
		p.Start()
		time.Sleep(20 * time.Second)
		p.Stop()
		runs := slices.DeleteFunc(f.Record.Runs("job"), func(r ticktest.Run) bool {
			return r.Replica != p.Name
		})
		if len(runs) < 9 || runs[0].Began.Sub(died) < 3*time.Second {
			f.Errorf("got the runs %v, want one each second from the expiry of the lock on", runs)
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
		task := gocron.NewTask(func(ctx context.Context) {
			tick, _ := schedule.TickFromContext(ctx)
			f.Record.Begin(ticktest.Run{Job: "job", Replica: p.Name, At: tick.At})()
		})
		_, err := p.NewJob(lockertest.EveryMinute(), task, gocron.WithName("job"))
		f.Must(err)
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

// The fastest majority includes a node that has no data from the start of the interval.
func TestAnIntervalJobSurvivesTheRestartOfAMinority(t *testing.T) {
	for _, distance := range []time.Duration{
		5 * time.Millisecond, 200 * time.Millisecond, time.Second,
	} {
		t.Run(distance.String(), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				const interval = 2 * time.Minute
				f.Nodes.Node(2).Delay(distance)
				f.SleepUntil(90 * time.Second)
				unaligned := gocron.WithStartAt(gocron.WithStartDateTime(time.Now().Add(interval)))
				p := f.Replica("a")
				p.Job("job", gocron.DurationJob(interval), interval, 0, unaligned)
				p.Start()
				f.SleepUntil(250 * time.Second)
				f.Nodes.Node(0).Stop()
				f.Nodes.Node(0).StartEmpty()
				f.SleepUntil(370 * time.Second)
				p.Stop()
				if got := len(f.Record.Runs("job")); got != 2 {
					f.Errorf("got %d runs, want 2", got)
				}
			})
		})
	}
}
