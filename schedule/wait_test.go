package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// deployWaiting starts a replica whose job is due at minutes 10, 20 and 30, and takes 25 minutes.
func (f *fleet) deployWaiting(name string, opts ...JobOption) *replica {
	return f.deploy(name, gocron.CronJob("10,20,30 0 * * *", false), 25*time.Minute,
		append(opts, WithOverlap(OverlapWait))...)
}

// A startedRun is a tick and the start of its run, in minutes.
type startedRun struct {
	tick, began int
	catchUp     bool
}

func (r startedRun) String() string {
	return fmt.Sprintf("(tick %d, began %d, catch-up %t)", r.tick, r.began, r.catchUp)
}

func TestOverlapWait(t *testing.T) {
	t.Parallel()
	const minute = time.Minute
	// replace stops the only replica at a minute, and starts another at minute 37.
	replace := func(at time.Duration, stop func(*replica), opts ...JobOption) func(*fleet) {
		return func(f *fleet) {
			r := f.deployWaiting("a", opts...)
			f.sleepUntil(at * minute)
			stop(r)
			f.sleepUntil(37 * minute)
			f.deployWaiting("b", opts...)
		}
	}
	drain := func(r *replica) { _ = r.Shutdown(context.Background()) }
	tests := []struct {
		name    string
		play    func(*fleet)
		runs    []startedRun
		skipped int
		reports []string
	}{
		{
			name:    "no replica claims a waiting tick during a shutdown",
			play:    replace(15, drain),
			runs:    []startedRun{{tick: 10, began: 10}, {tick: 30, began: 37}},
			skipped: 1,
		},
		{
			name:    "a waiting tick survives the crash of the replica that met the run",
			play:    replace(32, (*replica).crash),
			runs:    []startedRun{{tick: 10, began: 10}, {tick: 30, began: 37}},
			skipped: 1,
			reports: []string{"10 lost"},
		},
		{
			name:    "the next tick replaces a waiting tick even if it is missed",
			play:    replace(22, (*replica).crash),
			runs:    []startedRun{{tick: 10, began: 10}},
			skipped: 1,
			reports: []string{"30 missed", "10 lost"},
		},
		{
			name:    "ticks that met no run are missed",
			play:    replace(5, drain),
			reports: []string{"30 missed with 2 earlier"},
		},
		{
			name:    "a further attempt goes before a waiting tick",
			play:    replace(32, (*replica).crash, WithAttempts(2)),
			runs:    []startedRun{{tick: 10, began: 10}, {tick: 10, began: 37}, {tick: 30, began: 62}},
			skipped: 1,
		},
		{
			name: "a tick waits for a catch-up run",
			play: func(f *fleet) {
				r := f.deployWaiting("a", WithCatchUp(3, time.Hour))
				f.sleepUntil(5 * minute)
				drain(r)
				f.sleepUntil(12 * minute)
				f.deployWaiting("b", WithCatchUp(3, time.Hour))
			},
			runs:    []startedRun{{tick: 10, began: 12, catchUp: true}, {tick: 30, began: 37}},
			skipped: 1,
		},
		{
			name: "a tick waits for a manual run",
			play: func(f *fleet) {
				r := f.deployWaiting("a", WithCatchUp(3, time.Hour))
				f.sleepUntil(7 * minute)
				if _, err := Trigger(f.Context(), r.client, "job"); err != nil {
					f.Fatal(err)
				}
			},
			runs:    []startedRun{{tick: 7, began: 7}, {tick: 30, began: 32}},
			skipped: 2,
		},
		{
			name: "a pause holds a waiting tick back",
			play: func(f *fleet) {
				r := f.deployWaiting("a")
				f.sleepUntil(32 * minute)
				err := Pause(f.Context(), r.client, "job", "")
				f.sleepUntil(40 * minute)
				if err := errors.Join(err, Resume(f.Context(), r.client, "job")); err != nil {
					f.Fatal(err)
				}
			},
			runs:    []startedRun{{tick: 10, began: 10}, {tick: 30, began: 40}},
			skipped: 1,
		},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				tt.play(f)
				f.sleepUntil(64 * minute)
				minuteOf := func(at time.Time) int { return int(at.Sub(f.at(0)) / minute) }
				var runs []startedRun
				for _, r := range f.record.Runs("") {
					runs = append(runs, startedRun{minuteOf(r.At), minuteOf(r.Began), r.Missed})
				}
				if !slices.Equal(runs, tt.runs) {
					f.Errorf("got the runs %v, want %v, in minutes", runs, tt.runs)
				}
				if skipped := len(f.skips(ErrTickOverlap)); skipped != tt.skipped {
					f.Errorf("got %d skipped ticks, want %d", skipped, tt.skipped)
				}
				f.wantReports(tt.reports...)
			})
		})
	}
}

func TestWaitingTickIsShownAndStartsAtOnce(t *testing.T) {
	withFleet(t, func(f *fleet) {
		c := f.deployWaiting("a").client
		f.deployWaiting("b")
		f.sleepUntil(30*time.Minute + second)
		jobs, err := ReadJobs(f.Context(), c)
		if err != nil || len(jobs) != 1 || !jobs[0].Last.WaitsForRun || jobs[0].Last.Fate != FateOpen {
			f.Fatalf("got %+v, %v; want an open tick that waits for the run", jobs, err)
		}
		waiting := jobs[0].Last.Tick.At
		if _, err := Rerun(f.Context(), c, "job", waiting); !errors.Is(err, ErrTickTaken) {
			f.Errorf("Rerun: got %v, want ErrTickTaken", err)
		}
		f.sleepUntil(35*time.Minute + second)
		if got, _ := Why(f.Context(), c, "job", waiting); got.Fate != FateRunning || got.WaitsForRun {
			f.Errorf("a second after the previous run: %v; want a run in progress", got)
		}
		if got := f.skips(claim.ErrTickWaits); len(got) > 0 {
			f.Errorf("got %v, want no event for a tick that waits", got)
		}
	})
}
