package ticksim

import (
	"math/rand/v2"
	"time"
	_ "time/tzdata" // New York, on machines without zones

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	mostSkew   = 5 * time.Second // of a replica's clock, both ways
	day        = 24 * time.Hour
	shortNight = 90 * time.Minute
	cutChance  = 0.07 // of claims, between win and commit
	loseChance = 0.02 // of commits, on a majority of the nodes, with nothing else wrong

	catchUpLast, catchUpWithin = 2, 10 * time.Minute
)

// nights has the noons in New York before the nights in which the clocks change.
var nights = []time.Time{
	time.Date(2026, 10, 31, 16, 0, 0, 0, time.UTC), // back, at 06:00 UTC
	time.Date(2027, 3, 13, 17, 0, 0, 0, time.UTC),  // forward, at 07:00 UTC
}

// A plan is one of the nights as its seed determines it.
type plan struct {
	seed     uint64
	noon     time.Time // when it begins
	length   time.Duration
	replicas int
	nodes    int
	interval time.Duration
	way      time.Duration // a message takes up to this long
	zoned    bool          // the scheduler's location is New York; otherwise only the job's is
	calm     bool          // nothing fails; only the clocks are off
	changing bool          // deploys change the jobs; see deploy_test.go
}

// streams of rand.PCG, so that the parts of a plan do not depend on each other.
const (
	planStream = iota + 1
	weatherStream
	wayStream
	slotStream // and above

	deployStream = 1000
)

func (p *plan) rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(p.seed, stream)) }

func newPlan(seed uint64, noon time.Time) *plan {
	p := &plan{seed: seed, noon: noon, length: day, replicas: 7}
	r := p.rand(planStream)
	p.nodes = pick(r, 3, 5)
	p.interval = pick(r, 90*time.Second, 5*time.Minute)
	p.way = pick[time.Duration](r, 1, 5, 20) * time.Millisecond
	p.zoned = r.IntN(2) == 0
	return p
}

// shorten reduces the plan to an hour and a half around the change, from 01:15 in New York on. In
// autumn that includes both instants of 01:30, in spring the only one.
func (p *plan) shorten() {
	p.noon, p.length = p.noon.Add(13*time.Hour+15*time.Minute), shortNight
}

// pick chooses one of what it is given.
func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// between returns a random time from least to most. It has random nanoseconds, so that few things
// happen at the same instant.
func between(r *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(r.Int64N(int64(most-least)))
}

// A jobPlan is one of the jobs.
type jobPlan struct {
	name string
	when func() gocron.JobDefinition
	due  func(from, to time.Time) []time.Time
	runs []time.Duration // how long its runs take, one of these

	every time.Duration // identifies the schedule of a job that deploys change
	settings
}

// settings are the options of a job.
type settings struct {
	grace    time.Duration // 0: the default
	overlap  schedule.Overlap
	attempts int
	catchUp  int // how many ticks, within catchUpWithin
	history  int
}

// newYork is where the clocks change.
var newYork = func() *time.Location {
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		panic(err)
	}
	return zone
}()

// jobs returns the three jobs. Each has catch-up and three attempts in every second seed.
func (p *plan) jobs() []jobPlan {
	odd := settings{attempts: 1, history: 20}
	even := settings{attempts: 3, catchUp: catchUpLast, history: 20}
	if p.seed%2 == 1 {
		odd, even = even, odd
	}
	every := func(d time.Duration) func(from, to time.Time) []time.Time {
		return func(from, to time.Time) []time.Time { return ticktest.Every(d, from, to) }
	}
	daily := jobPlan{name: "daily", due: p.halfPastOne, runs: []time.Duration{10 * time.Minute},
		settings: even}
	if p.zoned {
		daily.when = func() gocron.JobDefinition {
			return gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(1, 30, 0)))
		}
	} else {
		daily.when = func() gocron.JobDefinition {
			return gocron.CronJob("CRON_TZ=America/New_York 30 1 * * *", false)
		}
	}
	// If a run of 55 s dies, or begins late, its lock keeps the next tick from running.
	return []jobPlan{
		{"minute", func() gocron.JobDefinition { return gocron.CronJob("* * * * *", false) },
			every(time.Minute),
			[]time.Duration{0, time.Second, 5 * time.Second, 20 * time.Second, 55 * time.Second}, 0, odd},
		{"interval", func() gocron.JobDefinition { return gocron.DurationJob(p.interval) },
			every(p.interval), []time.Duration{time.Second, 10 * time.Second, 40 * time.Second}, 0, even},
		daily,
	}
}

// halfPastOne returns the instants of 01:30 in New York. In the night in which the clocks go back
// there are two. gocron leaves out the second if its own location is New York.
func (p *plan) halfPastOne(from, to time.Time) []time.Time {
	var all []time.Time
	for _, at := range ticktest.Every(30*time.Minute, from, to) {
		there := at.In(newYork)
		if there.Hour() != 1 || there.Minute() != 30 {
			continue
		}
		if again := there.Add(-time.Hour); p.zoned && again.Hour() == 1 {
			continue
		}
		all = append(all, at)
	}
	return all
}

func (p *plan) options() []schedule.Option {
	if p.zoned {
		return []schedule.Option{schedule.WithLocation(newYork)}
	}
	return nil
}

func (s settings) options() []schedule.JobOption {
	all := []schedule.JobOption{schedule.WithOverlap(s.overlap), schedule.WithAttempts(s.attempts),
		schedule.WithHistory(s.history)}
	if s.grace > 0 {
		all = append(all, schedule.WithGrace(s.grace))
	}
	if s.catchUp > 0 {
		all = append(all, schedule.WithCatchUp(s.catchUp, catchUpWithin))
	}
	return all
}
