package ticksim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// The kinds of scenes in TestTakeover.
const (
	singleFaults = "single faults" // the only kind in which a crontab may lose no tick
	mixedFleet   = "mixed fleet"   // overlapping faults; half of the replicas take over no tick
	fullQueues   = "full queues"   // overlapping faults; some runs outlast their period
	wrongClocks  = "wrong clocks"  // overlapping faults of replicas whose clocks are seconds apart
)

// A takeoverScene is one gocron program on several replicas. Its seed fixes the program, and the
// times of all edits and faults, whether or not the replicas take over ticks.
type takeoverScene struct {
	kind       string
	option     bool
	rng        *rand.Rand
	trace      *seeded.Trace
	began, end time.Time
	nodes      []*fakenode.Node
	skew       time.Duration // of a replica's clock, at most and in either direction

	jobs      []gocronJob
	busy      bool // some job is due several times a second, or there are hundreds
	limit     uint
	limitMode gocron.LimitMode

	replicas []*gocronReplica
	started  int
	failures []leaderFailure
	victims  []faultVictim
	manual   []time.Duration // the times of RunNow
	edits    []gocronTick    // the jobs and times of Update and RemoveJob

	mu     sync.Mutex // guards the fields below
	calls  []gocronCall
	terms  []leaderTerm
	losses []leaseLoss
}

type gocronJob struct {
	period, offset, takes time.Duration
	singleton             gocron.LimitMode
	runs                  uint // for WithLimitedRuns
	removed               bool
}

func newTakeoverScene(kind string, seed uint64, option bool, trace *seeded.Trace) *takeoverScene {
	s := &takeoverScene{kind: kind, option: option, rng: rand.New(rand.NewPCG(seed, 0)), trace: trace,
		began: time.Now(), end: time.Now().Add(6 * time.Minute), skew: 150 * time.Millisecond}
	if kind == wrongClocks {
		s.skew = 3 * time.Second
	}
	for i := range 1 + 2*(seed%2) {
		n := fakenode.New(fmt.Sprintf("node-%d:6379", i))
		n.Faults().DelayReplies(fakenode.Jitter(s.rng.Uint64(), time.Microsecond, 2*time.Millisecond))
		s.nodes = append(s.nodes, n)
	}
	s.drawProgram()
	trace.Printf("scene", "%s, option %v: %d jobs %+v, limit %d in mode %d", kind, option,
		len(s.jobs), s.jobs[:min(len(s.jobs), 6)], s.limit, s.limitMode)
	return s
}

func (s *takeoverScene) drawProgram() {
	rng := s.rng
	modes := []gocron.LimitMode{0, gocron.LimitModeWait, gocron.LimitModeReschedule}
	for range 1 + rng.IntN(4) {
		s.jobs = append(s.jobs, gocronJob{period: time.Duration(1+rng.IntN(2)) * 30 * time.Second,
			offset: time.Duration(rng.IntN(2)) * 3 * time.Second,
			takes:  between(rng, time.Millisecond, 2*time.Second), singleton: modes[rng.IntN(3)]})
	}
	if s.kind == fullQueues {
		s.jobs[0].takes = between(rng, 10*time.Second, 70*time.Second)
	}
	if rng.IntN(2) == 0 {
		s.jobs = append(s.jobs, gocronJob{period: 30 * time.Second, offset: 17 * time.Second, runs: 1})
	}
	phase := time.Duration(rng.IntN(200)) * time.Millisecond
	switch program := rng.IntN(8); program {
	case 0, 1:
		s.limit, s.limitMode = 1+rng.UintN(2), gocron.LimitModeWait
		for i := range s.jobs { // gocron would drop queued ticks, unseen by takeTick
			s.jobs[i].singleton, s.jobs[i].runs = 0, 0
		}
	case 2, 3:
		s.limit, s.limitMode = uint(len(s.jobs)), gocron.LimitModeReschedule
	case 4:
		s.jobs = append(s.jobs, gocronJob{period: 2 * time.Second, takes: time.Millisecond})
	case 5:
		s.busy = true
		s.jobs = append(s.jobs, gocronJob{period: 200 * time.Millisecond, offset: phase})
	case 6:
		s.busy = true
		for i := range time.Duration(300) {
			s.jobs = append(s.jobs, gocronJob{period: time.Minute, offset: phase + i*time.Minute/300})
		}
	}
}

// run edits the jobs and injects faults, many of them close to a tick.
func (s *takeoverScene) run() {
	// Both ways compare best under the same leaders. So the first replica leads, and usually there is
	// only one standby.
	for range max(2, s.rng.IntN(8)-3) {
		s.replicas = append(s.replicas, s.startReplica())
		time.Sleep(11 * time.Second)
	}
	for time.Now().Before(s.end) {
		s.edit()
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
	synctest.Wait()             // orders the replicas' records before the checks; a sleep does not
}

// edit updates or removes a job on all replicas, or calls its RunNow on one. It does so early in a
// second, when a standby's calls wait.
func (s *takeoverScene) edit() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(
		time.Second + between(s.rng, 0, 300*time.Millisecond))))
	i, edit := s.rng.IntN(min(len(s.jobs), 6)), s.rng.IntN(5)
	one := s.replicas[s.pickReplica()]
	if j := s.jobs[i]; j.removed || j.runs > 0 || s.mode(i) == gocron.LimitModeWait {
		return // gocron would drop queued ticks, unseen by takeTick
	}
	s.trace.Printf("scene", "edit %d of job%d", edit, i)
	switch edit {
	case 0, 1:
		one.runNow(i)
		s.manual = append(s.manual, time.Since(s.began))
	case 2, 3:
		s.edits = append(s.edits, gocronTick{i, time.Since(s.began)})
		for _, r := range s.replicas {
			if time.Now().After(r.frozen.Load()[1]) {
				r.putJob(i)
			}
		}
	case 4:
		s.edits = append(s.edits, gocronTick{i, time.Since(s.began)})
		s.jobs[i].removed = true
		for _, r := range s.replicas {
			_ = r.scheduler.RemoveJob(r.jobs[i].ID())
		}
	}
}

// mode returns what gocron does with a tick of the job that cannot start at once.
func (s *takeoverScene) mode(job int) gocron.LimitMode {
	if s.limit > 0 {
		return s.limitMode
	}
	return s.jobs[job].singleton
}

// pickReplica returns the index of a replica, usually of the leader.
func (s *takeoverScene) pickReplica() int {
	leader := slices.IndexFunc(s.replicas, func(r *gocronReplica) bool { return r.leading.Load() })
	if s.rng.IntN(4) == 0 {
		leader++
	}
	return max(leader, 0) % len(s.replicas)
}

func (s *takeoverScene) injectFault() {
	faults := []string{"crash", "freeze", "cut", "deploy", "resign", "restart"}
	switch s.kind {
	case singleFaults:
		faults = faults[:4]
	case wrongClocks: // only the marks protect against those
		faults = faults[:5]
	}
	i := s.pickReplica()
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
		electorFirst := s.rng.IntN(2) == 0
		for i, old := range s.replicas {
			s.replicas[i] = s.startReplica()
			go s.failing(old).stop(d/4, electorFirst)
			time.Sleep(d/4 + between(s.rng, 3*time.Second, 8*time.Second))
		}
	case "resign":
		go s.failing(r).elector.Resign(context.Background())
	case "restart":
		s.failures = append(s.failures, leaderFailure{at: time.Since(s.began)})
		for _, n := range s.nodes[s.rng.IntN(len(s.nodes)):] {
			n.RestartEmpty()
		}
	}
}

// failing records that r is about to fail or stop, and returns it.
func (s *takeoverScene) failing(r *gocronReplica) *gocronReplica {
	s.victims = append(s.victims, faultVictim{r.name, time.Since(s.began)})
	if r.leading.Load() {
		s.failures = append(s.failures, leaderFailure{time.Since(s.began), r.skew})
	}
	return r
}

// Each scene runs with takeover, and without it. Takeover must not lose or repeat a tick that the
// scene keeps without it, and a crontab must lose no tick to a single fault. The log counts the
// exceptions; see takeoverchecks_test.go.
func TestTakeover(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{singleFaults, mixedFleet, fullQueues, wrongClocks} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			counts := make(takeoverCounts)
			first, seeds := seeded.Range(t, long.Size[uint64](6, 2))
			for i := range seeds {
				lines := seeded.Simulate(t, first+i, func(trace *seeded.Trace) []string {
					plain := newTakeoverScene(kind, first+i, false, trace)
					plain.run()
					time.Sleep(time.Until(plain.began.Add(time.Hour)))
					s := newTakeoverScene(kind, first+i, true, trace)
					s.run()
					return slices.Concat(s.compare(plain, counts), s.checkCrontabs(counts),
						plain.checkRepeats(counts), s.checkRepeats(counts))
				})
				if lines != nil {
					t.Errorf("seed %d failed; %s", first+i, strings.Join(lines, "\n"))
				}
			}
			t.Log(counts)
			if seeds > 1 && counts[keptBothWays] == 0 {
				t.Error("too few ticks ran to prove anything")
			}
		})
	}
}
