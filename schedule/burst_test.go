package schedule

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

// Many jobs are due at the same time on all replicas, and the nodes cannot answer all claims within
// NodeTimeout. Without a limit on concurrent claims, every claim would time out and be retried.
func TestAllTicksOfBurstRun(t *testing.T) {
	type size struct{ replicas, jobs int }
	for _, c := range long.Size([]size{{3, 600}, {12, 200}}, []size{{3, 150}}) {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				nodes := threeNodes()
				runs := make([]atomic.Int64, c.jobs)
				for range c.replicas {
					startBusyReplica(t, nodes, c.jobs, func(job int) { runs[job].Add(1) })
				}
				time.Sleep(30 * time.Second) // after the handshake, between two ticks
				setCommandCost(nodes, 500*time.Microsecond)
				time.Sleep(time.Minute)
				setCommandCost(nodes, 0)
				missed := 0
				for i := range runs {
					switch runs[i].Load() {
					case 1:
					case 0:
						missed++
					default:
						t.Errorf("job %d ran %d times", i, runs[i].Load())
					}
				}
				if missed > 0 {
					t.Errorf("%d of %d missed", missed, c.jobs)
				}
			})
		})
	}
}

// A job that runs every second must not queue behind a burst of other ticks, nor behind the
// announcements of their jobs.
func TestBurstDoesNotStarveFrequentJob(t *testing.T) {
	t.Parallel()
	long.Test(t)
	synctest.Test(t, func(t *testing.T) {
		nodes := threeNodes()
		const jobs = 3000
		var burst, seconds atomic.Int64
		s := startBusyReplica(t, nodes, jobs, func(int) { burst.Add(1) })
		_, err := s.Add("every second", gocron.CronJob("* * * * * *", true),
			func(context.Context, Tick) error { seconds.Add(1); return nil })
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(30*time.Second + 500*time.Millisecond)
		setCommandCost(nodes, 200*time.Microsecond)
		before := seconds.Load()
		for _, offset := range []time.Duration{-200 * time.Millisecond, 900 * time.Millisecond} {
			time.AfterFunc(29500*time.Millisecond+offset, func() { // the burst is in 29.5 s
				new(recovery.Announcer).AnnounceIfDue(context.Background(), s.jobs.recoveryJobs)
			})
		}
		time.Sleep(time.Minute)
		setCommandCost(nodes, 0)
		if n := seconds.Load() - before; n != 60 {
			t.Errorf("%d ticks in a minute, want 60", n)
		}
		if n := burst.Load(); n != jobs {
			t.Errorf("%d of %d jobs of the burst ran", n, jobs)
		}
	})
}

// The first claims are quick. That must not make all later ones look as if they were queued.
func TestBurstSurvivesASlowdown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const jobs = 300
		node := fakenode.New("node:6379")
		node.Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
		var started atomic.Int64
		startBusyReplica(t, []*fakenode.Node{node}, jobs, func(int) {
			if started.Add(1) == 1 {
				node.Faults().DelayReplies(fakenode.Fixed(300 * time.Millisecond))
			}
		})
		time.Sleep(time.Minute + 6*time.Second)
		if n := started.Load(); n != jobs {
			t.Errorf("%d of %d jobs started within 20 round trips", n, jobs)
		}
	})
}

func threeNodes() (nodes []*fakenode.Node) {
	for i := range 3 {
		nodes = append(nodes, fakenode.New(fmt.Sprintf("node%d:6379", i)))
	}
	return nodes
}

// setCommandCost makes every command keep its node busy for d.
func setCommandCost(nodes []*fakenode.Node, d time.Duration) {
	for _, n := range nodes {
		n.Faults().ProcessingTime(d)
	}
}

// startBusyReplica starts a replica with the given number of jobs, all due every minute.
func startBusyReplica(t *testing.T, nodes []*fakenode.Node, jobs int, run func(job int)) *Scheduler {
	t.Helper()
	client := clientOn(t, nodes...)
	s, err := New(client)
	if err != nil {
		t.Fatal(err)
	}
	for i := range jobs {
		_, err := s.Add(fmt.Sprint("job-", i), gocron.CronJob("* * * * *", false),
			func(context.Context, Tick) error { run(i); return nil }, WithOverlap(OverlapAllow))
		if err != nil {
			t.Fatal(err)
		}
	}
	s.Start()
	t.Cleanup(func() {
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}
