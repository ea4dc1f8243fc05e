package ticksim

import (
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

// A takeoverScene is one gocron program on several replicas. Its seed fixes the program, and the
// times of all edits and events. Its times count from its start.
type takeoverScene struct {
	// single is set for odd seeds: each event is over before the next begins. In the other scenes
	// they overlap, and clocks can be seconds apart.
	single bool

	rng   *rand.Rand
	trace *seeded.Trace
	began time.Time
	nodes []*fakenode.Node
	skew  time.Duration // of a replica's clock, at most and in either direction

	jobs        []gocronJob
	limit       uint
	limitMode   gocron.LimitMode
	stopTimeout time.Duration
	slow        bool // most replicas need milliseconds for each call

	replicas []*gocronReplica // the current ones with jobs
	all      []*gocronReplica
	events   []pastEvent
	manual   []gocronTick // the jobs and times of RunNow
	updates  []gocronTick

	mu       sync.Mutex // guards the fields below, and the history of each replica
	calls    []*gocronCall
	warnings []tickWarning
}

// The ticks from firstChecked to lastChecked are checked.
const (
	firstChecked = 30 * time.Second
	lastChecked  = 4 * time.Minute
)

type gocronJob struct {
	period, offset, takes time.Duration
	singleton             gocron.LimitMode
	runs                  uint          // for WithLimitedRuns
	removed               time.Duration // when, or 0
}

// isCrontab reports whether the job is due on whole seconds, and for good.
func (j gocronJob) isCrontab() bool {
	return j.period%time.Second == 0 && j.offset%time.Second == 0 && j.runs == 0
}

func newTakeoverScene(seed uint64, trace *seeded.Trace) *takeoverScene {
	s := &takeoverScene{single: seed%2 == 1, rng: rand.New(rand.NewPCG(seed, 0)),
		trace: trace, began: time.Now(), skew: 150 * time.Millisecond, stopTimeout: 10 * time.Second}
	if !s.single && s.oneIn(3) {
		s.skew = 3 * time.Second
	}
	if s.oneIn(2) {
		s.stopTimeout = 2 * time.Minute
	}
	for i := range []int{1, 1, 3, 3, 3, 3, 3, 5}[s.rng.IntN(8)] {
		n := fakenode.New(fmt.Sprintf("node-%d:6379", i))
		n.Faults().DelayReplies(fakenode.Jitter(s.rng.Uint64(), time.Microsecond, 2*time.Millisecond))
		s.nodes = append(s.nodes, n)
	}
	s.drawProgram()
	trace.Printf("scene", "%d nodes, %d jobs %+v, limit %d in mode %d, stop timeout %v",
		len(s.nodes), len(s.jobs), s.jobs[:min(len(s.jobs), 6)], s.limit, s.limitMode, s.stopTimeout)
	return s
}

func (s *takeoverScene) now() time.Duration { return time.Since(s.began) }

func (s *takeoverScene) oneIn(n int) bool { return s.rng.IntN(n) == 0 }

func (s *takeoverScene) drawProgram() {
	rng := s.rng
	modes := []gocron.LimitMode{0, gocron.LimitModeWait, gocron.LimitModeReschedule}
	for range 1 + rng.IntN(4) {
		s.jobs = append(s.jobs, gocronJob{period: time.Duration(1+rng.IntN(2)) * 30 * time.Second,
			offset: time.Duration(rng.IntN(2)) * 3 * time.Second,
			takes:  between(rng, time.Millisecond, 2*time.Second), singleton: modes[rng.IntN(3)]})
	}
	if s.oneIn(3) {
		s.jobs[0].takes = between(rng, 10*time.Second, 2*time.Minute)
	}
	if s.oneIn(2) {
		s.jobs = append(s.jobs, gocronJob{period: 30 * time.Second, offset: 17 * time.Second, runs: 1})
	}
	phase := time.Duration(1+rng.IntN(199)) * time.Millisecond
	switch rng.IntN(12) {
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
		s.jobs = append(s.jobs, gocronJob{period: 200 * time.Millisecond, offset: phase})
	case 6:
		for i := range time.Duration(300) {
			s.jobs = append(s.jobs, gocronJob{period: time.Minute, offset: phase + i*time.Minute/300})
		}
	case 7, 8:
		s.slow = true
		s.jobs = append(s.jobs[:1], slices.Repeat([]gocronJob{{period: time.Minute}}, 150)...)
	}
}

// mode returns what gocron does with a tick of the job that cannot start at once.
func (s *takeoverScene) mode(job int) gocron.LimitMode {
	if s.limit > 0 {
		return s.limitMode
	}
	return s.jobs[job].singleton
}

// run edits the jobs and causes events, many of them close to a tick.
func (s *takeoverScene) run() {
	for range 2 + s.rng.IntN(4)/3 {
		s.replicas = append(s.replicas, s.startReplica())
		time.Sleep(between(s.rng, time.Second, 3*time.Second))
	}
	time.Sleep(15 * time.Second) // new nodes do not vote at once
	for s.now() < lastChecked-45*time.Second {
		s.edit()
		near := []time.Duration{time.Second / 2, 12 * time.Second}[s.rng.IntN(2)]
		tick := time.Now().Truncate(30 * time.Second).Add(30 * time.Second)
		time.Sleep(time.Until(tick.Add(between(s.rng, -near, near))))
		s.causeEvent()
	}
	time.Sleep(max(lastChecked-s.now(), 0) + takeoverLimit)
	for _, r := range s.all {
		go r.stop(0)
	}
	time.Sleep(10 * time.Minute) // until all runs have ended
	synctest.Wait()              // orders the replicas' records before the checks; a sleep does not
}

// edit updates or removes a job on all replicas, or calls its RunNow on one. It does so early in a
// second, when a standby's calls wait.
func (s *takeoverScene) edit() {
	time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(
		time.Second + between(s.rng, 0, 300*time.Millisecond))))
	i, edit := s.rng.IntN(min(len(s.jobs), 6)), s.rng.IntN(8)
	one := s.replicas[s.rng.IntN(len(s.replicas))]
	if j := s.jobs[i]; j.removed > 0 || j.runs > 0 || s.mode(i) == gocron.LimitModeWait {
		return // gocron would drop queued ticks, unseen by takeTick
	}
	if slices.ContainsFunc(s.replicas, (*gocronReplica).isHalted) {
		return
	}
	s.trace.Printf("scene", "edit %d of job%d", edit, i)
	switch edit {
	case 0, 1:
		s.manual = append(s.manual, gocronTick{i, s.now()})
		one.runNow(i)
	case 2, 3:
		s.updates = append(s.updates, gocronTick{i, s.now()})
		for _, r := range s.replicas {
			r.putJob(i)
		}
	case 4:
		s.jobs[i].removed = s.now()
		for _, r := range s.replicas {
			_ = r.scheduler.RemoveJob(r.jobs[i].ID())
		}
	}
}

// Each tick of a crontab has exactly one run, or a warning that names it, and no singleton overlaps
// itself. A single event costs no more than its row of takeoverEvents says. The log counts the
// ticks by outcome; takeoverexcuses_test.go has the exceptions.
func TestTakeover(t *testing.T) {
	t.Parallel()
	counts := make(takeoverCounts)
	first, seeds := seeded.Range(t, long.Size[uint64](60, 8))
	for seed := first; seed < first+seeds; seed++ {
		lines := seeded.Simulate(t, seed, func(trace *seeded.Trace) []string {
			s := newTakeoverScene(seed, trace)
			s.run()
			return s.check(counts)
		})
		if lines != nil { // the trace has all lines
			t.Errorf("seed %d failed; %s", seed, strings.Join(lines[:min(len(lines), 4)], "\n"))
		}
	}
	t.Log(counts)
	if seeds > 1 && counts[ranOnce] == 0 {
		t.Error("too few ticks ran to prove anything")
	}
}
