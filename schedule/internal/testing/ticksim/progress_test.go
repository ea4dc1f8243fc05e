package ticksim

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// TestProgress checks that each tick runs once while a majority answers and no replica crashes. It
// takes the same environment variables for its seeds as TestTicks.
//
// The scenarios leave out what the guarantees do not promise:
//
//   - A deploy under an Elector without takeover stays about 10 s away from a tick.
//   - With takeover and a deploy, or with hundreds of jobs and a slowdown, ticks are 30 s apart.
//   - At most three jobs are due each second, and only if a majority answers within 50 ms.
func TestProgress(t *testing.T) {
	t.Parallel()
	first, seeds := seeded.Range(t, long.Size[uint64](120, 12))
	var scenarios []*scenario
	for i := range seeds {
		scenarios = append(scenarios, newProgressScenario(first+i))
	}
	got := simulateEach(t, scenarios)
	t.Logf("seeds=%d failed=%d; ticks due=%d not done=%d", seeds, got.failedSimulations.Load(),
		got.due.Load(), got.missed.Load())
	t.Logf("runs at the start: ran=%d skipped=%d stopped first=%d", got.reasons[ranAtStart],
		got.reasons[skippedAtStart], got.reasons[stoppedAtStart])
	for why, needed := range got.seeds {
		t.Logf("%s: %d ticks, with the seeds %v", why.what, got.excuses[why.what], needed)
		if limit := seeded.Cap(progressShares[why], seeds); len(needed) > limit {
			t.Errorf("%q: %d of %d seeds, want at most %d", why.what, len(needed), seeds, limit)
		}
	}
}

// progressShares has the share of the seeds that may need each excuse. Many deploys of a mix aim at
// a tick, so these shares are far above those of a real service.
var progressShares = map[*excuse]float64{
	stoppedInTask:       0.01,
	stoppedInCommit:     0.01,
	stoppedInMark:       0.01,
	undecidedForASecond: 0.0005,
	allStopped:          0.001,
	metStartRun:         0.005,
	halfCommit:          0.001,
	twoHalfCommits:      0.001,
}

// A use is a way in which a service runs its jobs.
type use string

const (
	useElector      use = "Elector"
	useNewScheduler use = "Locker.NewScheduler"
	useScheduler    use = "Scheduler"
	useConcurrency  use = "Scheduler with WithConcurrency"
	useSource       use = "Source"
	useExactlyOnce  use = "exactly once"
)

// hasOwnGocron reports whether the service itself starts and stops a gocron scheduler.
func (u use) hasOwnGocron() bool { return u == useNewScheduler || u == useElector }

// A mix is a service whose jobs are all due together, under harmless conditions.
type mix struct {
	Use     use
	Jobs    int
	Every   time.Duration
	AtStart int // how many of the jobs have WithStartImmediately
	seeded.Conditions
}

const progressStream = 9000

// newProgressScenario returns the scenario of a seed. Any six consecutive seeds have each use but
// useConcurrency.
func newProgressScenario(seed uint64) *scenario {
	sc := &scenario{seed: seed, start: noonsBeforeClockChange[0], faultFree: true}
	r := sc.rand(scenarioStream)
	uses := []use{useElector, useElector, useNewScheduler, useScheduler, useSource, useExactlyOnce}
	m := &mix{Use: uses[seed%6], Jobs: pick(r, 1, 1, 3, 12), Every: 10 * time.Second,
		Conditions: seeded.NewConditions(r)}
	if r.IntN(30) == 0 {
		m.Jobs = 100 + r.IntN(200)
	}
	switch {
	case m.Deploy && m.Use == useElector: // the least for which it promises to survive a deploy
		m.Every = 30 * time.Second
	case m.Jobs >= 100 && m.Slowdown > 0: // a shorter interval would shorten Grace
		m.Every = 30 * time.Second
	case m.Jobs <= 3 && m.Round() < 50*time.Millisecond:
		m.Every = pick(r, time.Second, m.Every)
	}
	sc.mix, sc.replicas, sc.nodes = m, m.Replicas, len(m.Trips)
	if m.Use == useNewScheduler {
		sc.drawRunsAtStart()
	}
	return sc
}

// drawRunsAtStart decides which jobs of the scenario's mix have WithStartImmediately.
func (sc *scenario) drawRunsAtStart() {
	m, r := sc.mix, sc.rand(deployStream)
	m.AtStart = pick(r, 0, (m.Jobs+1)/2)
	if m.AtStart > 0 { // a new replica's run at the start may race with the tick
		m.DeployOnset = pick(r, m.DeployOnset, -between(r, 0, 2*m.lockMargin()))
	}
}

// isSlowOrFailing reports whether a claim can take seconds.
func (m *mix) isSlowOrFailing() bool {
	return m.Round() > 50*time.Millisecond || m.Fault != seeded.NoFault
}

// isQuickBesideFault reports whether the jobs are due each second, while a minority fails.
func (m *mix) isQuickBesideFault() bool {
	return m.Every == time.Second && m.Fault != seeded.NoFault
}

func (m *mix) jobNames() (names []string) {
	for i := range m.Jobs {
		names = append(names, fmt.Sprint("job-", i))
	}
	return names
}

// A mixedService runs a mix on a cluster. The conditions worsen around the tick at the scenario's
// start.
type mixedService struct {
	*cluster
	progress *progressChecker
	store    checkpointtest.Store
	running  []*mixedReplica
	started  int // replicas
}

// playMix simulates a scenario with a mix, and returns the checker that has recorded it.
func (cl *cluster) playMix() *progressChecker {
	m, r := cl.mix, cl.rand(progressStream)
	cl.trace.Printf("scenario", "%s", cl.describe())
	span := max(m.Every, seeded.MaxLead)
	due := ticktest.Every(m.Every, cl.start.Add(-span-1), cl.start.Add(span))
	s := &mixedService{cluster: cl, progress: newProgressChecker(cl, due)}
	for i := range m.Trips {
		n := fakenode.New(fmt.Sprintf("node-%d:6379", i))
		n.OnExecuted(s.progress.onExecuted)
		cl.nodes = append(cl.nodes, n)
	}
	m.Prepare(r, cl.nodes)
	s.admitNodes()

	time.Sleep(time.Until(due[0].Add(-between(r, 3*time.Second, 5*time.Second))))
	for range m.Replicas {
		s.running = append(s.running, s.startReplica())
	}
	cl.background.Go(func() {
		time.Sleep(time.Until(cl.start.Add(m.Onset)))
		s.progress.flaps = m.Worsen(r, cl.nodes, cl.trace, cl.over)
	})
	if m.Deploy {
		s.deploy(m.DeployOnset)
	}
	if m.Deploy && m.Use == useNewScheduler { // before gocron's own timer of an interval would fire
		s.deploy(m.DeployOnset + m.Every/2)
	}
	s.awaitTicks(due[len(due)-1])
	s.awaitReports()
	s.stop()
	return s.progress
}

// admitNodes ends the quarantine of the new nodes.
func (s *mixedService) admitNodes() {
	client := s.connect("operator", &skewedClock{})
	defer client.Close()
	if err := client.Admit(context.Background()); err != nil {
		panic(err)
	}
}

// deploy replaces one replica after the other. onset counts from the scenario's start.
func (s *mixedService) deploy(onset time.Duration) {
	time.Sleep(time.Until(s.start.Add(onset)))
	for i, old := range s.running {
		s.running[i] = s.startReplica()
		time.Sleep(seeded.DeployOverlap)
		s.progress.onReplaced(old.name)
		old.stop()
	}
}

// awaitTicks waits until all ticks up to the last have run, or are overdue. It leaves the other
// replicas time to repeat one.
func (s *mixedService) awaitTicks(last time.Time) {
	deadline := last.Add(min(s.mix.Every, grace))
	if s.mix.Use == useExactlyOnce { // its ticks have no Grace, and only a few run at a time
		deadline = last.Add(grace + time.Duration(s.mix.Jobs)*4*(s.mix.Round()+mixedRunTime))
	}
	time.Sleep(time.Until(last))
	for len(s.progress.notRun()) > 0 && time.Now().Before(deadline) {
		time.Sleep(time.Second)
	}
	time.Sleep(1500 * time.Millisecond)
}

// awaitReports waits until a Locker has reported the ticks whose task began with a canceled
// context.
func (s *mixedService) awaitReports() {
	deadline := time.Now().Add(reportWithin)
	for s.mix.Use == useNewScheduler && s.progress.lacksReport() && time.Now().Before(deadline) {
		time.Sleep(time.Second)
	}
}

// stop ends the replicas and the faults.
func (s *mixedService) stop() {
	var stopping sync.WaitGroup
	for _, r := range s.running {
		stopping.Go(r.stop)
	}
	stopping.Wait()
	close(s.over)
	s.background.Wait()
	time.Sleep(time.Minute) // until all messages have arrived
}
