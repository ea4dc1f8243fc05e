package schedule

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// No majority answers after Start, as when the addresses are wrong. The scheduler logs the cause
// once a minute and reports each missed tick to the Observer. NextRun stays correct.
func TestStartWithoutAMajority(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		f.nodes.Node(0).Stop()
		f.nodes.Node(1).Stop()
		r, log := f.loggingReplica("a", slog.LevelInfo)
		often := r.job("often", gocron.DurationJob(5*time.Second), 0)
		r.job("seldom", gocron.CronJob("*/2 * * * *", false), 0)
		r.Start()
		time.Sleep(10*time.Minute + time.Second)
		if next, err := often.NextRun(); err != nil || next.Sub(f.began) != 10*time.Minute+5*time.Second {
			t.Errorf("NextRun: got %v, %v, want the next scheduled time", next, err)
		}
		lines := log.lines("no tick can run until a majority of the nodes answers")
		if len(lines) != 10 || !strings.Contains(lines[0], "node-0:6379") ||
			!strings.Contains(lines[9], "refused") ||
			!strings.Contains(lines[9], "redlock: start scheduling: no quorum") {
			t.Errorf("got %d lines, want 10 with nodes and causes:\n%s", len(lines),
				strings.Join(lines, "\n"))
		}
		if maxCount := log.maxPerMinute(); maxCount > 6 {
			t.Errorf("%d lines in a minute: %q", maxCount, log.lines(""))
		}
		f.nodes.Node(0).Start()
		f.nodes.Node(1).Start()
		time.Sleep(5 * time.Minute)
		r.stop()
		f.check()
		seen := map[time.Time]int{}
		for _, run := range f.record.Runs("often") {
			seen[run.At]++
		}
		if len(seen) < 50 {
			t.Errorf("%d ticks ran in the end, want all of 5 minutes", len(seen))
		}
		for _, e := range f.skips(redlock.ErrNoQuorum) {
			if e.Tick.Job == "often" {
				seen[e.Tick.At]++
			}
		}
		for _, at := range f.due(5 * time.Second) {
			if seen[at] != 1 {
				t.Errorf("the tick at %v was run or reported %d times, want once", at, seen[at])
			}
		}
	})
}

// Without a majority, a replica is responsible for a job's ticks from Start or Add, whichever is
// later. It neither reports nor runs earlier ticks of a new job.
func TestTicksBeforeAddAreNotSkippedOrRun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		time.Sleep(15 * time.Second)
		r := f.replica("a", 0)
		r.cut()
		began := map[string]time.Time{"first": time.Now()}
		r.job("first", gocron.DurationJob(10*time.Second), 0)
		r.Start()
		time.Sleep(time.Minute)
		began["second"] = time.Now()
		r.job("second", gocron.DurationJob(10*time.Second), 0)
		time.Sleep(50 * time.Second)
		began["third"] = time.Now()
		r.job("third", gocron.CronJob("* * * * *", false), 0)
		r.heal()
		time.Sleep(10 * time.Second)
		r.stop()
		reported := map[string]bool{}
		for _, e := range f.skips(redlock.ErrNoQuorum) {
			reported[e.Tick.Job] = true
			if e.Tick.At.Before(began[e.Tick.Job]) {
				t.Errorf("the tick of %s at %v was reported, but the job was added at %v", e.Tick.Job, e.Tick.At,
					began[e.Tick.Job])
			}
		}
		if !reported["first"] || !reported["second"] {
			t.Errorf("reported ticks of %v, want the first and second job", reported)
		}
		if runs := f.record.Runs("third"); len(runs) > 0 {
			t.Errorf("a new job ran for %v, before it was added at %v", runs[0].At, began["third"])
		}
	})
}

// A tick is due after the old replicas stop and before the new replicas start. The tick runs late,
// once, if it is within its Grace and the job is not new.
func TestTicksThatAreDueWhileReplicasAreReplaced(t *testing.T) {
	t.Parallel()
	minutely := func() gocron.JobDefinition { return gocron.CronJob("* * * * *", false) }
	minute := func(n int) time.Time { return time.Date(2000, 1, 1, 0, n, 0, 0, time.UTC) }
	for name, c := range map[string]struct {
		when    func() gocron.JobDefinition
		opts    []JobOption
		stopAt  time.Duration // when the old replicas stop
		startAt time.Duration // when the new replicas start
		want    []time.Time   // before 00:07
	}{
		"within Grace": {minutely, nil, 170 * time.Second, 200 * time.Second,
			[]time.Time{minute(1), minute(2), minute(3), minute(4), minute(5), minute(6)}},
		"OverlapAllow": {minutely, []JobOption{WithOverlap(OverlapAllow)}, 170 * time.Second,
			200 * time.Second,
			[]time.Time{minute(1), minute(2), minute(3), minute(4), minute(5), minute(6)}},
		"an interval": {func() gocron.JobDefinition { return gocron.DurationJob(time.Minute) }, nil,
			170 * time.Second, 200 * time.Second,
			[]time.Time{minute(1), minute(2), minute(3), minute(4), minute(5), minute(6)}},
		"after Grace": {minutely, nil, 170 * time.Second, 215 * time.Second,
			[]time.Time{minute(1), minute(2), minute(4), minute(5), minute(6)}},
		"two ticks: the newest": {minutely, []JobOption{WithGrace(5 * time.Minute)}, 170 * time.Second,
			250 * time.Second, []time.Time{minute(1), minute(2), minute(4), minute(5), minute(6)}},
		"a tick that has run": {minutely, nil, 185 * time.Second, 190 * time.Second,
			[]time.Time{minute(1), minute(2), minute(3), minute(4), minute(5), minute(6)}},
		"a new job": {minutely, nil, 0, 185 * time.Second,
			[]time.Time{minute(4), minute(5), minute(6)}},
		"before WithStartAt": {minutely, []JobOption{WithStartAt(minute(3).Add(time.Second))},
			170 * time.Second, 185 * time.Second, []time.Time{minute(4), minute(5), minute(6)}},
	} {
		for _, replicas := range []int{1, 3} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					f := newFleet(t, 3)
					start := func() (all []*replica) {
						for _, name := range names(replicas) {
							r := f.replica(name, 0)
							if len(all) == 1 { // the order does not matter
								r.Start()
							}
							r.job("job", c.when(), time.Second, c.opts...)
							r.Start()
							all = append(all, r)
						}
						return all
					}
					if c.stopAt > 0 {
						old := start()
						time.Sleep(c.stopAt)
						f.stop(old)
					}
					time.Sleep(time.Until(f.began.Add(c.startAt)))
					all := start()
					time.Sleep(time.Until(minute(6).Add(30 * time.Second)))
					f.stop(all)
					f.check()
					f.record.All(t, "job", c.want)
				})
			})
		}
	}
}

// With a concurrency limit of one, late ticks queue. A queued tick does not run if its job is
// removed.
func TestRemovedJobsDoNotRunLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		start := func(opts ...Option) *replica {
			r := f.replica("a", 0, opts...)
			for _, name := range []string{"one", "other"} {
				r.job(name, gocron.CronJob("* * * * *", false), 5*time.Second)
			}
			r.Start()
			return r
		}
		r := start()
		time.Sleep(170 * time.Second)
		r.stop()
		before := len(f.record.Runs("one")) + len(f.record.Runs("other"))
		time.Sleep(15 * time.Second)
		r = start(WithGocron(gocron.WithLimitConcurrentJobs(1, gocron.LimitModeReschedule)))
		time.Sleep(time.Second)
		for _, name := range []string{"one", "other"} {
			if err := r.Remove(name); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(30 * time.Second)
		r.stop()
		if late := len(f.record.Runs("one")) + len(f.record.Runs("other")) - before; late != 1 {
			t.Errorf("%d ticks ran late, want the one that had begun", late)
		}
	})
}

// A tick does not run again after the nodes lose its record.
func TestReplicasAndNodesAreReplaced(t *testing.T) {
	t.Parallel()
	for _, restart := range []func(*redlocktest.Node){
		(*redlocktest.Node).Start, (*redlocktest.Node).StartEmpty,
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			start := func() *replica {
				r := f.replica("a", 0)
				r.job("job", gocron.CronJob("* * * * *", false), time.Second)
				r.Start()
				return r
			}
			r := start()
			time.Sleep(2*time.Minute + 2*time.Second)
			r.stop()
			for _, n := range f.nodes.Nodes() {
				n.Stop()
				restart(n)
			}
			time.Sleep(time.Second)
			r = start()
			time.Sleep(time.Minute)
			r.stop()
			f.check()
			f.record.All(t, "job", f.due(time.Minute))
			if reported := f.skips(redlock.ErrNoQuorum); len(reported) > 0 {
				t.Errorf("got %v: the tick has run, so nothing is missed", reported)
			}
		})
	}
}

func TestSuccessorRunsABurstFromBeforeItsStartOnSlowNodes(t *testing.T) {
	withFleet(t, func(f *fleet) {
		const jobs = 100
		start := func(name string) *replica {
			r := f.replica(name, 0)
			for _, job := range names(jobs) {
				r.job(job, everyMinute(), 0, WithGrace(10*second))
			}
			r.Start()
			return r
		}
		old := start("old")
		f.sleepUntil(59 * second)
		old.stop()
		for _, n := range f.nodes.Nodes() {
			n.Delay(400 * time.Millisecond)
		}
		f.sleepUntil(61 * second)
		successor := start("new")
		f.sleepUntil(75 * second)
		successor.stop()
		if got := len(f.record.Runs("")); got != jobs {
			f.Errorf("got %d runs, want %d", got, jobs)
		}
	})
}
