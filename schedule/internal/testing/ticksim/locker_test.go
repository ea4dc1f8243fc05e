package ticksim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
)

// TestNewScheduler checks gocron programs on Locker.NewScheduler under the faults of TestTicks,
// with deploys that are closer together than most intervals. It takes the same environment
// variables as TestDeploys.
func TestNewScheduler(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 2)
	var scenarios []*scenario
	for i := range seeds {
		scenarios = append(scenarios, newLockerScenario(first+i))
	}
	got := simulateAll(t, scenarios)
	if got.reasons[ranAtStart] == 0 || got.reasons[ranOnYoungReplica] == 0 {
		t.Error("want runs at the start, and ticks on replicas that were younger than the interval")
	}
	if seeds < 2 {
		return
	}
	if got.reasons[interruptedAndReported] == 0 || got.reasons[interruptedAndRepeated] == 0 {
		t.Error("want interrupted runs that were reported, and others that were repeated")
	}
}

// TestNewSchedulerOperator is TestNewScheduler with the operator of TestOperator.
func TestNewSchedulerOperator(t *testing.T) {
	t.Parallel()
	first, seeds := seedsOf(t, 2)
	var scenarios []*scenario
	for i := range seeds {
		sc := newLockerScenario(first + i)
		sc.operated = true
		scenarios = append(scenarios, sc)
	}
	wantAllActions(t, simulateAll(t, scenarios), seeds)
}

func newLockerScenario(seed uint64) *scenario {
	sc := newDeployScenario(seed, wholeDays())
	sc.changing = false
	sc.onLocker = true
	sc.length /= time.Duration(long.Size(1, 3))
	return sc
}

func TestAClockThatIsSetBackCostsNoTick(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		steps []time.Duration // one for each replica
		want  string
	}{
		"the only replica's clock is set back": {[]time.Duration{-3 * time.Second},
			"00:10 ran 1 times; 00:20 ran 1 times"},
		"the clock is set back by only a millisecond": {[]time.Duration{-time.Millisecond},
			"00:10 ran 1 times; 00:20 ran 1 times"},
		"another replica's clock is set forward": {[]time.Duration{-3 * time.Second, 3 * time.Second},
			"00:10 ran 1 times; 00:20 ran 1 times"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			failure := seeded.Simulate(t, 1, func(trace *seeded.Trace) []string {
				if got := runClockSteps(trace, c.steps); got != c.want {
					return []string{fmt.Sprintf("got %q, want %q", got, c.want)}
				}
				return nil
			})
			if failure != nil {
				t.Error(strings.Join(failure, "\n"))
			}
		})
	}
}

// runClockSteps runs a job of every 10 minutes, and steps each replica's clock at 00:05. It
// describes the next two ticks.
func runClockSteps(trace *seeded.Trace, steps []time.Duration) string {
	sc := &scenario{nodes: 3, maxDelay: time.Millisecond, faultFree: true, onLocker: true}
	cl := &cluster{scenario: sc, counts: new(counts), trace: trace, over: make(chan struct{})}
	cl.checker = newChecker(cl)
	midnight := time.Now().UTC()
	cl.startNodes()
	time.Sleep(time.Minute)
	job := newJobConfig("job", 10*time.Minute, atMostOnce)
	job.durations = []time.Duration{time.Second}
	var all []*process
	for i := range steps {
		all = append(all, newReplica(cl, i, config{job}).current)
	}
	time.Sleep(time.Until(midnight.Add(5 * time.Minute)))
	for i, p := range all {
		p.stepClock(time.Duration(p.clock.offset.Load()) + steps[i])
	}
	time.Sleep(20 * time.Minute)
	for _, p := range all {
		p.redeploy()
	}
	cl.background.Wait()
	var ticks []string
	for _, at := range []time.Time{midnight.Add(10 * time.Minute), midnight.Add(20 * time.Minute)} {
		runs := slices.DeleteFunc(slices.Clone(cl.checker.runs["job"]),
			func(r *attempt) bool { return !r.At.Equal(at) })
		text := fmt.Sprintf("%s ran %d times", at.Format("15:04"), len(runs))
		ticks = append(ticks, text)
	}
	return strings.Join(ticks, "; ")
}

const (
	ranAtStart        = "ran at the start"
	ranOnYoungReplica = "ran on a replica that was younger than the interval"
)

// What RepeatUnfinished promises.
const (
	repeatStarts = 5
	repeatWithin = time.Hour
)

// The settings of a job of Locker.NewScheduler without and with RepeatUnfinished.
var (
	atMostOnce = settings{attempts: 1, history: 20}
	repeating  = settings{attempts: repeatStarts, catchUp: 1, history: 20}
)

// withCatchUpMissed returns the settings with that option.
func (s settings) withCatchUpMissed() settings {
	s.catchUp, s.catchUpMissed = 1, true
	return s
}

// lockerJobs returns the jobs of TestNewScheduler: a crontab, and three intervals. Each has
// RepeatUnfinished in every second seed.
func (sc *scenario) lockerJobs() []jobConfig {
	odd, even := atMostOnce, repeating
	if sc.runsAgain {
		odd, even = odd.withCatchUpMissed(), even.withCatchUpMissed()
	}
	if sc.seed%2 == 1 {
		odd, even = even, odd
	}
	crontab := newJobConfig("crontab", 5*time.Minute, even)
	seldom := newJobConfig("seldom", 7*time.Minute, odd)
	if !sc.operated { // the checker could not tell a run at the start from that of a Trigger
		crontab.atStart = true
		seldom.atStart = true
	}
	every := newJobConfig("every", 11*time.Minute, even)
	every.when = func() gocron.JobDefinition { return gocron.CronJob("@every 11m", false) }
	jobs := []jobConfig{newJobConfig("often", 90*time.Second, odd), crontab, seldom, every}
	for i := range jobs {
		jobs[i].durations = []time.Duration{0, time.Second, 5 * time.Second, 20 * time.Second,
			55 * time.Second}
	}
	return jobs
}

// deployOften deploys the same version every few minutes, until the faults are over. Every second
// deploy begins at about a tick, and so interrupts claims and runs.
func (d *deployer) deployOften() {
	for {
		at := time.Now().Add(between(d.rand, 2*time.Minute, 6*time.Minute))
		if d.rand.IntN(2) == 0 {
			at = at.Truncate(d.current[0].every).Add(between(d.rand, -time.Second, 2*time.Second))
		}
		d.pause(time.Until(at))
		if d.isOver() {
			return
		}
		d.event("rolling deploys")
		d.roll(d.members, d.current)
	}
}

// checkStarts checks the runs at the start of all processes, after the simulation has ended.
func (c *checker) checkStarts() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.registrations {
		c.checkStart(t)
	}
	for id, h := range c.ticks {
		c.checkRequestReports(id, h)
	}
}

// checkStart checks that a process had one manual run of a job with WithStartImmediately, and none
// of another job.
func (c *checker) checkStart(t *registration) {
	var manual []*attempt
	for _, r := range c.runs[t.job.name] {
		switch {
		case r.by != t.by:
		case r.Manual:
			manual = append(manual, r)
		case r.began.Sub(t.from) < t.job.every:
			c.counts.reason(ranOnYoungReplica)
		}
	}
	id := tickID{t.job.name, t.from.UnixMilli()}
	switch {
	case !t.job.atStart && len(manual) == 0:
	case !t.job.atStart || len(manual) > 1:
		c.failAround(id, t.from, "had too many manual runs: %v", manual)
	case len(manual) == 1:
		c.counts.reason(ranAtStart)
	case c.excuseForStart(t) == nil:
		c.failAround(id, t.from, "did not run at the start of %s", t.by.name)
	default:
		c.counts.excuse(c.excuseForStart(t))
	}
}

// excuseForStart returns why a process may lack its run at the start, or nil.
func (c *checker) excuseForStart(t *registration) *excuse {
	metRun := slices.ContainsFunc(c.refusals, func(r refusal) bool {
		return r.job == t.job.name && r.by == t.by.name && r.at.Before(t.from.Add(grace))
	})
	switch {
	case metRun, c.ranDuring(t.job.name, t.by.name, t.from, t.from.Add(grace)):
		return startMetRun
	case t.by.faultDuring(t.from, t.from.Add(grace)) != "":
		return startFailed
	}
	return nil
}
