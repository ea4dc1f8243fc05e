package schedule

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
)

func withLimit(jobs uint) Option {
	return WithGocron(gocron.WithLimitConcurrentJobs(jobs, gocron.LimitModeReschedule))
}

// One replica catches up on ticks of 2 s each. The runs end with Goexit, which must free the slot.
func TestCatchUpUsesItsSlots(t *testing.T) {
	t.Parallel()
	const takes = 2 * second
	ticks := long.Size(1000, 300)
	for name, c := range map[string]struct {
		jobs, slots int
		limit       []Option
		overlap     Overlap
	}{
		"one tick each": {jobs: ticks, slots: 8},
		"ten jobs":      {jobs: 10, slots: 8},
		"overlapping":   {jobs: ticks / 100, slots: 12, limit: []Option{withLimit(12)}, overlap: OverlapAllow},
		"limit of 4":    {jobs: 50, slots: 4, limit: []Option{withLimit(4)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				f, each := newFleet(t, 1), ticks/c.jobs
				var mu sync.Mutex // guards the variables below
				var running, most, ended int
				var end time.Time
				count := func(started, finished int) {
					mu.Lock()
					defer mu.Unlock()
					running, ended, end = running+started-finished, ended+finished, time.Now()
					most = max(most, running)
				}
				start := func() *replica {
					r := f.replica("a", 0, c.limit...)
					for i := range c.jobs {
						if _, err := r.Add(fmt.Sprint(i), halfPast(), func(context.Context, Tick) error {
							count(1, 0)
							defer count(0, 1)
							time.Sleep(takes)
							runtime.Goexit()
							return nil
						}, WithCatchUp(100, 200*time.Hour), WithOverlap(c.overlap)); err != nil {
							t.Fatal(err)
						}
					}
					r.Start()
					return r
				}
				old := start()
				f.sleepUntil(time.Minute)
				old.stop()
				f.sleepUntil(time.Duration(each-1)*time.Hour + 35*time.Minute)
				began, r := time.Now(), start()
				ideal := time.Duration((ticks+c.slots-1)/c.slots) * takes
				time.Sleep(2 * ideal)
				r.stop()
				ratio := float64(end.Sub(began)) / float64(ideal)
				t.Logf("%d ticks in %v: %.3f times what %d slots allow", ended, end.Sub(began), ratio, c.slots)
				if ended != ticks || ratio > 1.2 || most != c.slots {
					t.Errorf("got %d runs at once; want %d, %d ticks, and at most 1.2", most, c.slots, ticks)
				}
			})
		})
	}
}

func TestAttemptsRunSideBySideUpToTheLimit(t *testing.T) {
	withFleet(t, func(f *fleet) {
		start := func(name string, limit uint) *replica {
			r := f.replica(name, 0, withLimit(limit))
			for _, job := range names(5) {
				r.job(job, twoPast(), 5*time.Minute, WithAttempts(2))
			}
			r.Start()
			return r
		}
		old := start("old", 5)
		f.sleepUntil(3 * time.Minute)
		defer start("new", 3).Shutdown(canceled())
		old.crash()
		for _, want := range []int{3, 5} {
			time.Sleep(nextAttemptWithin)
			if got := len(f.record.Runs("")) - 5; got != want {
				f.Errorf("got %d further attempts, want %d", got, want)
			}
			time.Sleep(5*time.Minute - nextAttemptWithin)
		}
	})
}

func TestPauseDoesNotDropATickThatHasWaitedForASlot(t *testing.T) {
	withFleet(t, func(f *fleet) {
		c := f.limited("a", 1, map[string]int{"a": 1, "waited": 2, "paused": 3, "other": 3}).client
		f.sleepUntil(170 * second)
		err := errors.Join(Pause(f.Context(), c, "waited", ""), Pause(f.Context(), c, "paused", ""))
		f.wantStarts(3, "other", "", "")
		err = errors.Join(err, Resume(f.Context(), c, "waited"), Resume(f.Context(), c, "paused"))
		f.wantStarts(6, "waited", "", "")
		if f.wantReports(); err != nil {
			f.Fatal(err)
		}
	})
}
