package ticksim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// newDeployScenario returns a scenario in which deploys change the jobs. It has only three
// replicas, because each costs CPU time and three are enough to mix old and new versions.
func newDeployScenario(seed uint64, long bool) *scenario {
	sc := newScenario(seed, noonsBeforeClockChange[seed%2])
	sc.shorten()
	sc.changing, sc.replicas = true, 3
	if long {
		sc.length = 6 * time.Hour
	}
	return sc
}

// A config lists the jobs of one version of the service. It is immutable.
type config []jobConfig

// changingJobs lists the jobs that deploys change, and the intervals that each can have.
var changingJobs = []struct {
	name      string
	intervals []time.Duration
}{
	{"often", []time.Duration{40 * time.Second, time.Minute, 90 * time.Second}},
	{"sometimes", []time.Duration{2 * time.Minute, 3 * time.Minute, 7 * time.Minute}},
	{"seldom", []time.Duration{10 * time.Minute, 13 * time.Minute, 15 * time.Minute}},
	{"rarely", []time.Duration{17 * time.Minute, 20 * time.Minute, 23 * time.Minute}},
}

// firstConfig returns the jobs with which the simulation starts.
func (sc *scenario) firstConfig() config {
	if !sc.changing {
		return sc.jobs()
	} else if sc.sourced {
		return nil
	}
	r := sc.rand(deployStream + 1)
	var c config
	for _, j := range changingJobs {
		c = append(c, newJobConfig(j.name, pick(r, j.intervals...), randomSettings(r)))
	}
	return c
}

// next returns a later version. Each job may have a new schedule, new options, or both.
func (c config) next(r *rand.Rand) config {
	c = slices.Clone(c)
	for i, j := range c {
		if r.IntN(3) == 0 {
			j.every = pick(r, changingJobs[i].intervals...)
		}
		if r.IntN(3) == 0 {
			j.settings = randomSettings(r)
		}
		c[i] = newJobConfig(j.name, j.every, j.settings)
	}
	return c
}

// newJobConfig returns a job with a tick at each multiple of an interval. It uses a crontab if one
// can express the interval.
func newJobConfig(name string, every time.Duration, s settings) jobConfig {
	return jobConfig{name: name, every: every, settings: s,
		durations: []time.Duration{0, time.Second, 10 * time.Second, 55 * time.Second, every / 3},
		due:       func(from, to time.Time) []time.Time { return ticktest.Every(every, from, to) },
		when: func() gocron.JobDefinition {
			if every%time.Minute != 0 || time.Hour%every != 0 {
				return gocron.DurationJob(every)
			}
			return gocron.CronJob(fmt.Sprintf("CRON_TZ=UTC */%d * * * *", every/time.Minute), false)
		}}
}

// randomSettings returns a valid combination of job options. The longest Grace exceeds most
// intervals of the first two changingJobs.
func randomSettings(r *rand.Rand) settings {
	s := settings{grace: pick(r, 0, 0, 10*time.Second, 4*time.Minute), attempts: 1,
		overlap: pick(r, schedule.OverlapSkip, schedule.OverlapSkip, schedule.OverlapAllow),
		history: pick(r, 0, 8, 8, 20, 20, 20, 20, 100)}
	if s.history > 0 {
		s.catchUp = pick(r, 0, 0, 1, 2)
	}
	if s.history > 0 && s.overlap == schedule.OverlapSkip {
		s.attempts = pick(r, 1, 1, 2, 3)
	}
	return s
}

// isDue reports whether the job's schedule has a tick at a time.
func (j jobConfig) isDue(at time.Time) bool { return len(j.due(at.Add(-1), at)) > 0 }

// graceOrDefault returns how long after its scheduled time a tick may start.
func (j jobConfig) graceOrDefault() time.Duration {
	if j.grace == 0 {
		return grace
	}
	return j.grace
}
