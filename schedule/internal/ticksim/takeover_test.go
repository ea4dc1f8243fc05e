package ticksim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// The kinds of scenes in TestTakeover.
const (
	singleFaults = "single faults" // the only kind in which no tick may be lost
	mixedFleet   = "mixed fleet"   // overlapping faults; half of the replicas lack WithTakeover
	fullQueues   = "full queues"   // overlapping faults; some runs outlast their period
	wrongClocks  = "wrong clocks"  // overlapping faults of replicas whose clocks are seconds apart
)

// A takeoverScene is one gocron program on several replicas.
type takeoverScene struct {
	kind  string
	rng   *rand.Rand
	trace *seeded.Trace
	began time.Time
	nodes []*fakenode.Node
	skew  time.Duration // of a replica's clock, at most and in either direction

	jobs      []gocronJob
	limit     uint
	limitMode gocron.LimitMode

	replicas []*gocronReplica
	started  int
	failures []time.Time // when a leader failed or stopped, by its clock

	mu   sync.Mutex          // guards runs
	runs map[string][]string // the replicas that have run each tick
}

type gocronJob struct {
	period, offset, takes time.Duration
	singleton             gocron.LimitMode
}

// takeoverCounts are the totals of one kind of scene, for jobs that are due every 30 s or less often.
type takeoverCounts struct{ due, onLeader, lost int }

func tickName(tick time.Time) string {
	return fmt.Sprintf("job%d@%s", tick.Nanosecond(), tick.UTC().Format(time.TimeOnly))
}

func newTakeoverScene(kind string, seed uint64, trace *seeded.Trace) *takeoverScene {
	rng := rand.New(rand.NewPCG(seed, 0))
	s := &takeoverScene{kind: kind, rng: rng, trace: trace, began: time.Now(),
		skew: 150 * time.Millisecond, runs: make(map[string][]string)}
	if kind == wrongClocks {
		s.skew = 3 * time.Second
	}
	for i := range 1 + 2*(seed%2) {
		n := fakenode.New(fmt.Sprintf("node-%d:6379", i))
		n.Faults().DelayReplies(fakenode.Jitter(rng.Uint64(), time.Microsecond, 2*time.Millisecond))
		s.nodes = append(s.nodes, n)
	}
	modes := []gocron.LimitMode{0, gocron.LimitModeWait, gocron.LimitModeReschedule}
	for range 1 + rng.IntN(4) {
		s.jobs = append(s.jobs, gocronJob{period: time.Duration(1+rng.IntN(2)) * 30 * time.Second,
			offset: time.Duration(rng.IntN(2)) * 3 * time.Second,
			takes:  between(rng, time.Millisecond, 2*time.Second), singleton: modes[rng.IntN(3)]})
	}
	if kind == fullQueues {
		s.jobs[0].takes = between(rng, 10*time.Second, 70*time.Second)
	}
	switch s.limitMode = modes[rng.IntN(3)]; {
	case s.limitMode == gocron.LimitModeWait:
		s.limit = 1 + rng.UintN(2)
		for i := range s.jobs { // gocron would drop queued ticks, unseen by takeTick
			s.jobs[i].singleton = 0
		}
	case s.limitMode == gocron.LimitModeReschedule:
		s.limit = uint(len(s.jobs))
	case rng.IntN(2) == 0:
		s.jobs = append(s.jobs, gocronJob{period: 2 * time.Second, takes: time.Millisecond})
	}
	trace.Printf("scene", "%s: jobs %+v, limit %d in mode %d", kind, s.jobs, s.limit, s.limitMode)
	return s
}

// run injects faults, many of them close to a tick, and returns the violations.
func (s *takeoverScene) run(counts *takeoverCounts) []string {
	for range 2 + s.rng.IntN(3) {
		s.replicas = append(s.replicas, s.startReplica())
	}
	end := s.began.Add(6 * time.Minute)
	for time.Sleep(30 * time.Second); time.Now().Before(end); {
		near := []time.Duration{time.Second / 2, 12 * time.Second}[s.rng.IntN(2)]
		tick := time.Now().Truncate(30 * time.Second).Add(30 * time.Second)
		time.Sleep(time.Until(tick.Add(between(s.rng, -near, near))))
		if s.injectFault(); s.kind == singleFaults {
			time.Sleep(85 * time.Second) // the longest fault, and then a tick of each job
		}
	}
	time.Sleep(time.Minute)
	for _, r := range s.replicas {
		r.crash()
	}
	time.Sleep(3 * time.Minute) // until all runs have ended
	return s.check(end, counts)
}

func (s *takeoverScene) injectFault() {
	i := slices.IndexFunc(s.replicas, func(r *gocronReplica) bool { return r.leading.Load() })
	if i < 0 || s.rng.IntN(4) == 0 {
		i = s.rng.IntN(len(s.replicas))
	}
	faults := []string{"crash", "freeze", "cut", "deploy", "resign", "restart"}
	switch s.kind {
	case singleFaults:
		faults = faults[:4]
	case wrongClocks: // only the marks protect against those
		faults = faults[:5]
	}
	r, d := s.replicas[i], between(s.rng, time.Second/10, 20*time.Second)
	fault := faults[s.rng.IntN(len(faults))]
	s.trace.Printf(r.name, "fault: %s, %v", fault, d)
	switch fault {
	case "crash":
		s.failing(r).crash()
		time.Sleep(d)
		s.replicas[i] = s.startReplica()
	case "freeze":
		s.failing(r).freeze(d)
	case "cut":
		s.failing(r).cut(d)
	case "deploy":
		for i, old := range s.replicas {
			s.replicas[i] = s.startReplica()
			s.failing(old).stop(d / 4)
			time.Sleep(between(s.rng, time.Second, 8*time.Second))
		}
	case "resign":
		_ = r.elector.Resign(context.Background())
	case "restart":
		for _, n := range s.nodes[s.rng.IntN(len(s.nodes)):] {
			n.RestartEmpty()
		}
	}
}

// failing records that r is about to fail or stop, and returns it.
func (s *takeoverScene) failing(r *gocronReplica) *gocronReplica {
	if r.leading.Load() {
		s.failures = append(s.failures, r.Now().Time())
	}
	return r
}

func (s *takeoverScene) recordRun(tick time.Time, by string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.runs[tickName(tick)] = append(s.runs[tickName(tick)], by)
}

// wasOnLeader reports whether a leader failed while it was starting the tick, or had it queued.
func (s *takeoverScene) wasOnLeader(tick time.Time) bool {
	wait := 5 * time.Millisecond // for the confirmation
	if s.limitMode == gocron.LimitModeWait {
		wait = 7 * time.Second // the previous leader's shutdown
		for _, j := range s.jobs {
			wait += j.takes
		}
	}
	return slices.ContainsFunc(s.failures,
		func(at time.Time) bool { return !at.Before(tick) && at.Sub(tick) < wait })
}

func (s *takeoverScene) check(end time.Time, counts *takeoverCounts) (violations []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tick, by := range s.runs {
		if len(by) > 1 {
			violations = append(violations, fmt.Sprintf("%s ran on %v", tick, by))
		}
	}
	for i, j := range s.jobs {
		tick := s.began.Add(time.Minute + j.offset + time.Duration(i))
		for ; j.period >= 30*time.Second && tick.Before(end); tick = tick.Add(j.period) {
			switch counts.due++; {
			case len(s.runs[tickName(tick)]) > 0:
			case s.wasOnLeader(tick):
				counts.onLeader++
			default:
				if counts.lost++; s.kind == singleFaults {
					violations = append(violations, tickName(tick)+" did not run")
				}
			}
		}
	}
	return violations
}

// No tick runs twice. If faults come one at a time and all replicas have WithTakeover, a job that is
// due every 30 s or less often loses only ticks that were queued or starting on a failing leader.
func TestTakeover(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{singleFaults, mixedFleet, fullQueues, wrongClocks} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			var counts takeoverCounts
			first := seeded.Number(t, "QUORUMLOCK_TICK_SEED", 1)
			for i := range seeded.Number(t, "QUORUMLOCK_TICK_SEEDS", long.Size[uint64](12, 2)) {
				lines := seeded.Simulate(t, first+i, func(trace *seeded.Trace) []string {
					return newTakeoverScene(kind, first+i, trace).run(&counts)
				})
				if lines != nil {
					t.Errorf("seed %d failed; %s", first+i, strings.Join(lines, "\n"))
				}
			}
			if t.Logf("%+v", counts); counts.lost+counts.onLeader > counts.due*3/4 {
				t.Error("too few ticks ran to prove anything")
			}
		})
	}
}
