package schedule

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A deployment runs a sequence of replicas with the same job. Its times are minutes since midnight.
type deployment struct {
	*fleet
	midnight time.Time
	location *time.Location

	runsMu sync.Mutex
	runs   []string // minute of the tick, and attempt
}

func withDeployment(t *testing.T, test func(*deployment)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &deployment{fleet: newFleet(t, 3), location: time.UTC}
		f.midnight = time.Now().Truncate(24 * time.Hour).Add(24 * time.Hour)
		test(f)
	})
}

func (f *deployment) minute(n int) time.Time { return f.midnight.Add(time.Duration(n) * time.Minute) }

// serve runs a replica from one minute to another. A run takes two minutes.
func (f *deployment) serve(from, to int, when gocron.JobDefinition, opts ...JobOption) {
	time.Sleep(time.Until(f.minute(from)))
	r := f.replica(fmt.Sprint("from-", from), 0, WithLocation(f.location))
	defer func() { _ = r.Shutdown(canceled()) }()
	_, err := r.Add("job", when, func(ctx context.Context, tick Tick) error {
		f.runsMu.Lock()
		f.runs = append(f.runs, fmt.Sprintf("%v#%d", tick.At.Sub(f.midnight).Minutes(), tick.Attempt))
		f.runsMu.Unlock()
		clock.Sleep(ctx, 2*time.Minute)
		return ctx.Err()
	}, opts...)
	if err != nil {
		f.Fatal(err)
	}
	r.Start()
	time.Sleep(time.Until(f.minute(to)))
}

func (f *deployment) wantRuns(want ...string) {
	f.Helper()
	if !slices.Equal(f.runs, want) {
		f.Errorf("ran %v, want %v", f.runs, want)
	}
}

func (f *deployment) onceAt(minutes ...int) gocron.JobDefinition {
	var at []time.Time
	for _, n := range minutes {
		at = append(at, f.minute(n))
	}
	return gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(at...))
}

func TestRedeployKeepsTheOldestTickFirst(t *testing.T) {
	withDeployment(t, func(f *deployment) {
		opts := []JobOption{WithAttempts(2), WithCatchUp(5, 24*time.Hour)}
		f.serve(59, 61, everyHour(), opts...)
		f.serve(185, 200, everyHour(), opts...)
		f.wantRuns("60#1", "60#2", "120#1", "180#1")
	})
}

func TestRedeployCatchesUpOneTimeJob(t *testing.T) {
	withDeployment(t, func(f *deployment) {
		f.serve(9, 15, f.onceAt(10, 20, 50), WithCatchUp(5, time.Hour))
		f.serve(45, 55, f.onceAt(10, 20, 50), WithCatchUp(5, time.Hour))
		f.wantRuns("10#1", "20#1", "50#1")
	})
}

func TestRedeployCatchesUpWithinTheLongestDuration(t *testing.T) {
	withDeployment(t, func(f *deployment) {
		f.serve(59, 65, everyHour(), WithCatchUp(1, math.MaxInt64))
		f.serve(12005, 12010, everyHour(), WithCatchUp(1, math.MaxInt64)) // after claim.MinRecordTTL
		f.wantRuns("60#1", "12000#1")
	})
}

func TestRedeployWithSimilarScheduleHasNoBacklog(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]func(f *deployment, minute int) gocron.JobDefinition{
		"the end of a long crontab": func(_ *deployment, minute int) gocron.JobDefinition {
			padding := strings.Repeat("59,", spec.MaxStoredLen/2)
			return gocron.CronJob(fmt.Sprint(padding, minute, " * * * *"), false)
		},
		"the middle of a one-time job": func(f *deployment, minute int) gocron.JobDefinition {
			return f.onceAt(1, minute, 59)
		},
		"the local time zone": func(f *deployment, minute int) gocron.JobDefinition {
			f.location = time.FixedZone("Local", -60*minute)
			return everyHour()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withDeployment(t, func(f *deployment) {
				f.serve(19, 30, at(f, 20), WithCatchUp(5, time.Hour))
				f.serve(31, 35, at(f, 25), WithCatchUp(5, time.Hour))
				f.wantRuns("20#1")
				f.wantReports()
			})
		})
	}
}

// The nodes close a tick as missed, but their replies are lost. Only this replica knows that the
// report is still due, and it must not forget that when the job is reloaded.
func TestReloadKeepsAnUnconfirmedReport(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		r := f.replica("a", succeeds)
		r.disconnect()
		f.sleepUntilTick(2 * time.Minute)
		closed := make(chan struct{})
		f.afterFirst("commit", func() {
			r.faults(func(link *fakenode.Faults) { link.LoseReplies(fakenode.Always) })
			close(closed)
		})
		r.reconnect()
		select {
		case <-closed:
		case <-time.After(5 * time.Minute):
			f.Fatal("the tick was not closed")
		}
		time.Sleep(2 * requestNodeTimeout)
		f.must(r.Remove("job"))
		r.faults((*fakenode.Faults).Clear)
		if got := f.missed.all(); len(got) > 0 {
			f.Fatalf("reported %v before the reload", got)
		}
		_, err := r.Add("job", f.when, succeeds)
		f.must(err)
		time.Sleep(5 * time.Minute)
		if got := f.missed.all(); len(got) != 1 || !got[0].Tick.At.Equal(f.tick) {
			f.Errorf("reported %v, want the tick at %v", got, f.tick)
		}
	})
}
