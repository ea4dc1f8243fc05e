package schedule

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// putRows stores rows whose names start with prefix, and whose runs are recorded.
func (d *database) putRows(prefix string, n int, crontab string, takes time.Duration, opts ...JobOption) {
	for i := range n {
		d.put(Job{Name: fmt.Sprint(prefix, i), When: gocron.CronJob(crontab, false), Options: opts,
			Run: (&replica{fleet: d.fleet}).recordingRun(takes)})
	}
}

func TestTicksKeepTheirPlacesThroughAFailure(t *testing.T) {
	t.Parallel()
	source := func(fault func() error, lasts time.Duration) func(*database) {
		return func(d *database) { d.fail(fault); time.Sleep(lasts); d.fail(nil) }
	}
	for name, failure := range map[string]func(*database){
		"source fails briefly":  source(databaseDown, 3*second),
		"source fails for long": source(databaseDown, 135*second),
		"source hangs":          source(func() error { time.Sleep(10 * second); return nil }, 20*second),
		"nodes are cut off":     func(d *database) { outage(d.replicas, 12*second) },
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				d := newDatabase(f)
				d.putRows("old", 4, "1 * * * *", 2*time.Minute)
				d.putRows("middle", 3, "2 * * * *", 2*time.Minute)
				d.putRows("new", 3, "5 * * * *", 2*time.Minute)
				d.start(WithConcurrency(1))
				f.sleepUntil(3*time.Minute - second)
				failure(d)
				f.sleepUntil(25 * time.Minute)
				var minutes []int
				for _, run := range f.record.Runs("") {
					minutes = append(minutes, run.At.Minute())
				}
				if len(minutes) != 10 || !slices.IsSorted(minutes) {
					f.Errorf("got the ticks of minutes %v, want ten in order", minutes)
				}
			})
		})
	}
}

// The tick of minute 2 gets no slot. As in a burst, its Lock returns too late for gocron's timer.
func TestTickWithoutASlotDoesNotCostTheNextTick(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 200 * time.Millisecond, 70 * second} {
		t.Run(delay.String(), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				r := f.replica("a", 0, WithConcurrency(1),
					WithObserver(&Observer{Skipped: func(e TickEvent) { f.skip(e); time.Sleep(delay) }}))
				r.job("long", gocron.CronJob("30 1 * * * *", true), 95*second)
				r.job("job", everyMinute(), 0)
				r.Start()
				f.sleepUntil(330 * second)
				r.stop()
				if runs, skips := f.record.Runs("job"), f.skips(ErrTickTaken); len(runs) != 4 || len(skips) > 0 {
					f.Errorf("got %v and %v; want one claim and run for minutes 1, 3, 4 and 5", runs, skips)
				}
			})
		})
	}
}

// There are slots for four of six ticks.
func TestOverloadRotatesAmongTheJobs(t *testing.T) {
	t.Parallel()
	for name, deploys := range map[string]bool{"same replicas": false, "a deploy each round": true} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				d := newDatabase(f)
				d.putRows("job", 6, "1-59/10 * * * *", 2*time.Minute, WithSpread(30*second),
					WithGrace(3*time.Minute))
				for round := range 2 {
					if round == 0 || deploys {
						d.stop(d.replicas)
						d.start(WithConcurrency(1))
						d.start(WithConcurrency(1))
					}
					f.sleepUntil(time.Duration(round+1) * 10 * time.Minute)
				}
				for name := range d.rows {
					if len(f.record.Runs(name)) == 0 {
						f.Errorf("%s lost both ticks; got %v", name, f.record.Runs(""))
					}
				}
			})
		})
	}
}

// The first call of "job" fails at minute 1. "other" has the only slot from minute 2 to minute 4.
func TestBackoffFreesItsSlot(t *testing.T) {
	t.Parallel()
	unlocked := func(grace time.Duration) []JobOption {
		return []JobOption{WithOverlap(OverlapAllow), WithTimeout(second), WithGrace(grace)}
	}
	for name, c := range map[string]struct {
		crontab string
		opts    []JobOption
		then    func(*replica) // while the retry waits for a slot
		calls   string         // their minutes
		skips   int
	}{
		"retried in a slot":                   {crontab: "1", calls: "[1 4]"},
		"ticks meanwhile are skipped":         {crontab: "1,2,3", calls: "[1 4]", skips: 2},
		"not lost without a lock":             {crontab: "1", opts: unlocked(110 * second), calls: "[1 4]"},
		"waits only for Grace without a lock": {crontab: "1", opts: unlocked(second), calls: "[1]"},
		"removed":                             {crontab: "1", then: func(r *replica) { _ = r.Remove("job") }, calls: "[1]"},
		"shut down":                           {crontab: "1", then: func(r *replica) { _ = r.Shutdown(context.Background()) }, calls: "[1]"},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				r, calls := f.limited("a", 1, map[string]int{"other": 2}), []int{}
				if _, err := r.Add("job", gocron.CronJob(c.crontab+" * * * *", false),
					func(context.Context, Tick) error {
						calls = append(calls, time.Now().UTC().Minute())
						return errDatabase
					}, append(c.opts, WithRetry(1, 75*second))...); err != nil {
					f.Fatal(err)
				}
				f.wantStarts(2, "other", "")
				if c.then != nil {
					c.then(r)
				}
				f.sleepUntil(6 * time.Minute)
				r.stop()
				pool, skips := r.slots.Status(), len(f.skips(ErrTickOverlap))
				if fmt.Sprint(calls) != c.calls || skips != c.skips || pool.InUse+pool.Waiting != 0 {
					f.Errorf("got calls %v, %d skips and %+v; want %+v and an empty pool", calls, skips, pool, c)
				}
				f.wantReports()
			})
		})
	}
}

func TestTickThatMeetsTheRunOfAnEditedRowIsSkipped(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d := newDatabase(f)
		d.putRows("job", 1, "* * * * *", 210*second)
		d.start(WithConcurrency(1))
		f.sleepUntil(90 * second)
		d.putRows("job", 1, "* * * * *", 0, WithTags("edited"))
		f.sleepUntil(390 * second)
		if got := f.skips(ErrTickOverlap); len(got) != 3 {
			f.Errorf("got %v, want the ticks of minutes 2, 3 and 4", got)
		}
		f.wantReports()
	})
}

// The tick of minute 2 meets the job's own run, which ends at 2:00.5. Its slot goes to "other0".
func TestTickBehindItsOwnRunStartsOnlyInASlot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		overlap Overlap
		lookup  time.Duration
	}{
		"the run ends during the lookup": {OverlapSkip, second},
		"the tick waits for the run":     {OverlapWait, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				d := newDatabase(f)
				d.putRows("job", 1, "1,2 * * * *", time.Minute+second/2, WithOverlap(c.overlap))
				d.putRows("other", 1, "2 * * * *", time.Minute)
				d.start(WithConcurrency(1))
				f.wantStarts(1, "job0")
				d.fail(func() error { time.Sleep(c.lookup); return nil })
				f.wantStarts(2, "other0", "job0")
			})
		})
	}
}
