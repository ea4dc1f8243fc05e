package ticksim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// TestFailovers promotes a Redis replica of each node while the old primaries keep running. One
// replica of the service stays on those. Two others move, and with odd seeds their pools reach both
// sides for a while.
func TestFailovers(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 4)
	for seed := first; seed < first+seeds; seed++ {
		violations := seeded.Simulate(t, seed, func(trace *seeded.Trace) []string {
			sim := &failoverSim{rand: rand.New(rand.NewPCG(seed, 0)), trace: trace,
				store: checkpointtest.New(), mixes: seed%2 == 1}
			return sim.run()
		})
		if len(violations) > 0 {
			t.Errorf("QUORUMLOCK_SEED=%d: %s", seed, strings.Join(violations, "\n"))
		}
	}
}

// failoverInterval is the interval of failoverJobs.
const failoverInterval = 3 * time.Second

var failoverJobs = map[string][]schedule.JobOption{
	"grace":    {schedule.WithGrace(time.Minute)},
	"catch-up": {schedule.WithCatchUp(20, time.Hour), schedule.WithAttempts(2)},
	"once":     {schedule.WithExactlyOnce()},
}

// A failoverSim is one simulation of TestFailovers.
type failoverSim struct {
	rand   *rand.Rand
	trace  *seeded.Trace
	store  *checkpointtest.Store
	record ticktest.Record
	mixes  bool // see mix
	errs   ticktest.Faults
}

func (s *failoverSim) run() []string {
	redisReplicas := pick(s.rand, 1, 1, 2)
	primaries := make([]*fakenode.Node, pick(s.rand, 1, 1, 3))
	var pools [3][]*fakenode.Pool // by replica and node
	for i := range primaries {
		primaries[i] = fakenode.New(fmt.Sprintf("node-%d:6379", i))
		s.setUp(primaries[i], redisReplicas)
		for r := range pools {
			pools[r] = append(pools[r], fakenode.NewPool(primaries[i]))
		}
	}
	for r := range pools {
		defer s.startReplica(fmt.Sprint("replica-", r), pools[r])()
	}
	began := time.Now()
	time.Sleep(between(s.rand, 30*time.Second, 40*time.Second))
	for i, old := range primaries {
		s.trace.Printf(old.Name(), "fault: fails over")
		promoted := old.FailOver()
		s.setUp(promoted, redisReplicas-1)
		s.mix(pools[1][i], old, promoted)
		s.mix(pools[2][i], old, promoted)
		time.Sleep(between(s.rand, 0, time.Second))
	}
	time.Sleep(90 * time.Second)
	resumed := time.Now()
	time.Sleep(30 * time.Second)
	s.record.Once(&s.errs)
	s.wantRunsSince("once", began)
	s.wantRunsSince("grace", resumed)
	s.wantRunsSince("catch-up", resumed)
	return s.errs
}

func (s *failoverSim) setUp(n *fakenode.Node, redisReplicas int) {
	n.ShowReplicas(redisReplicas, 0)
	n.Faults().DelayRequests(fakenode.Jitter(s.rand.Uint64(), 0, 5*time.Millisecond))
	n.OnExecuted(s.trace.Command)
}

// mix sends each message of a pool to either server for up to 30 s, and then to the promoted one.
func (s *failoverSim) mix(pool *fakenode.Pool, old, promoted *fakenode.Node) {
	until := time.Now().Add(pick(s.rand, 0, 5*time.Second, 30*time.Second))
	pattern := s.rand.Uint64()
	var sent atomic.Uint64
	pool.Route(func() *fakenode.Node {
		if s.mixes && time.Now().Before(until) && pattern>>(sent.Add(1)%64)&1 == 1 {
			return old
		}
		return promoted
	})
}

func (s *failoverSim) startReplica(name string, pools []*fakenode.Pool) (stop func()) {
	var nodes []redisnode.Node
	for _, pool := range pools {
		nodes = append(nodes, pool)
	}
	config := redlock.Config{Identity: name, Logger: s.trace.Logger(name)}
	client, err := redlock.New(wiring.On(config, nodes, clock.System{}))
	if err != nil {
		panic(err)
	}
	scheduler, err := schedule.New(client, schedule.WithCheckpoints(s.store))
	if err != nil {
		panic(err)
	}
	run := func(ctx context.Context, tick schedule.Tick) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		record := func() { // a run may be attempted again if its result reaches the other server
			s.record.Begin(ticktest.Run{Job: tick.Job, At: tick.At, Replica: name,
				Token: tick.Token, Attempt: tick.Attempt, Interrupted: tick.Job == "catch-up"})()
		}
		if tick.Job == "once" {
			return checkpointtest.OnCommit(ctx, record)
		}
		record()
		return nil
	}
	for job, opts := range failoverJobs {
		if _, err := scheduler.Add(job, gocron.DurationJob(failoverInterval), run, opts...); err != nil {
			panic(err)
		}
	}
	scheduler.Start()
	return func() {
		_ = scheduler.Shutdown(context.Background())
		_ = client.Close()
	}
}

func (s *failoverSim) wantRunsSince(job string, since time.Time) {
	due := ticktest.Every(failoverInterval, since, time.Now().Add(-failoverInterval))
	if missed := s.record.Missed(job, due); len(missed) > 0 {
		s.errs.Errorf("%s did not run at %v", job, missed)
	}
}
