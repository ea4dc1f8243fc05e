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
	maxSkew     = 5 * time.Second      // of a replica's clock, in either direction
	maxNodeSkew = 5 * time.Millisecond // of a node's clock
	day         = 24 * time.Hour
	shortLength = 90 * time.Minute
	cutChance   = 0.07 // that a replica is disconnected between claim and commit
	loseChance  = 0.02 // that a commit misses a majority, with no other fault
	failChance  = 0.15 // that a run returns an error, if there is an operator to rerun it

	catchUpLast, catchUpWithin = 2, 10 * time.Minute
)

// noonsBeforeClockChange has noon in New York on the day before each daylight saving change.
var noonsBeforeClockChange = []time.Time{
	time.Date(2026, 10, 31, 16, 0, 0, 0, time.UTC), // clocks go back at 06:00 UTC
	time.Date(2026, 3, 7, 17, 0, 0, 0, time.UTC),   // clocks go forward at 07:00 UTC
}

// A scenario holds the parameters of one simulation, as its seed determines them.
type scenario struct {
	seed      uint64
	start     time.Time
	length    time.Duration
	replicas  int
	nodes     int
	interval  time.Duration
	maxDelay  time.Duration // the longest delay of a message
	zoned     bool          // the scheduler is in New York; otherwise only the daily job is
	faultFree bool          // nothing fails; only the clocks are skewed
	changing  bool          // deploys change the jobs; see deploy_test.go
	sourced   bool          // with changing: the jobs are rows instead; see table_test.go
	operated  bool          // an operator acts on the jobs, and faults are more frequent
	waiting   bool          // ticks wait for long runs; see wait_test.go
	onLocker  bool          // the replicas use Locker.NewScheduler; see locker_test.go
	evicts    string        // the nodes' maxmemory-policy, if they evict; see eviction_test.go
	replays   bool          // late copies and older snapshots; see replays_test.go
	slow      slowness      // the only fault, if it is set; see slow_test.go
	mix       *mix          // replaces the jobs and faults, if it is set; see progress_test.go
	restarts  *restartScene // likewise; see restarts_test.go
	scripted  config        // the jobs of a scene, which has no random faults; see scene_test.go

	checkpointed bool // all jobs have WithExactlyOnce; see once_test.go
	runsAgain    bool // with operated: RunAgain replaces Rerun; see again_test.go
	nights       int  // if not 0, that many nights replace the jobs and faults; see nights_test.go
}

// Each part of a scenario has its own stream of rand.PCG, so that the parts are independent.
const (
	scenarioStream = iota + 1
	nodeFaultStream
	linkStream
	replicaStream // plus the index of the replica

	deployStream   = 1000
	operatorStream = 2000
	tableStream    = 3000
	evictionStream = 5000
)

func (sc *scenario) rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(sc.seed, stream)) }

func newScenario(seed uint64, noon time.Time) *scenario {
	sc := &scenario{seed: seed, start: noon, length: day, replicas: 7}
	r := sc.rand(scenarioStream)
	sc.nodes = pick(r, 3, 5)
	sc.interval = pick(r, 90*time.Second, 5*time.Minute)
	sc.maxDelay = pick[time.Duration](r, 1, 5, 20) * time.Millisecond
	sc.zoned = r.IntN(2) == 0
	return sc
}

// shorten reduces the scenario to 90 minutes around the clock change, from 01:15 in New York. In
// autumn that period includes 01:30 twice, and in spring once.
func (sc *scenario) shorten() {
	sc.start, sc.length = sc.start.Add(13*time.Hour+15*time.Minute), shortLength
}

// keepsRecords reports whether the nodes keep enough records to explain each tick.
func (sc *scenario) keepsRecords() bool { return sc.evicts == "" && !sc.replays }

// faultInterval scales the time between two faults. Actions take only seconds, so they need more
// faults to coincide with one.
func (sc *scenario) faultInterval(d time.Duration) time.Duration {
	if sc.operated {
		return d / 2
	}
	return d
}

// pick returns one of its arguments at random.
func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// between returns a random duration from low to high. The nanoseconds are random too, so that few
// events coincide.
func between(r *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(r.Int64N(int64(high-low)))
}

// A jobConfig defines a simulated job.
type jobConfig struct {
	name      string
	when      func() gocron.JobDefinition
	due       func(from, to time.Time) []time.Time
	durations []time.Duration // each run takes one of these

	every time.Duration // identifies the schedule of a job that deploys change
	settings
}

// settings are the options of a job.
type settings struct {
	grace    time.Duration // 0: the default
	overlap  schedule.Overlap
	attempts int
	catchUp  int // how many ticks are caught up, within catchUpWithin
	history  int
	atStart  bool // gocron's WithStartImmediately; only in TestNewScheduler

	catchUpMissed bool // CatchUpMissed(catchUpWithin), under Locker.NewScheduler
}

// newYork is the time zone whose daylight saving changes are simulated.
var newYork = func() *time.Location {
	zone, err := time.LoadLocation("America/New_York")
	if err != nil {
		panic(err)
	}
	return zone
}()

// jobs returns the three jobs. Each has catch-up and three attempts in every second seed.
func (sc *scenario) jobs() []jobConfig {
	if sc.scripted != nil {
		return sc.scripted
	}
	if sc.slow.kind != "" {
		return slowJobs()
	}
	if sc.onLocker {
		return sc.lockerJobs()
	}
	odd := settings{attempts: 1, history: 20}
	even := settings{attempts: 3, catchUp: catchUpLast, history: 20}
	if sc.seed%2 == 1 {
		odd, even = even, odd
	}
	every := func(d time.Duration) func(from, to time.Time) []time.Time {
		return func(from, to time.Time) []time.Time { return ticktest.Every(d, from, to) }
	}
	daily := jobConfig{name: "daily", due: sc.halfPastOne,
		durations: []time.Duration{10 * time.Minute},
		settings:  even}
	if sc.zoned {
		daily.when = func() gocron.JobDefinition {
			return gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(1, 30, 0)))
		}
	} else {
		daily.when = func() gocron.JobDefinition {
			return gocron.CronJob("CRON_TZ=America/New_York 30 1 * * *", false)
		}
	}
	// If a run of 55 s crashes or starts late, its run lock blocks the next tick.
	return sc.withWaiting([]jobConfig{
		{"minute", func() gocron.JobDefinition { return gocron.CronJob("* * * * *", false) },
			every(time.Minute),
			[]time.Duration{0, time.Second, 5 * time.Second, 20 * time.Second, 55 * time.Second}, 0, odd},
		{"interval", func() gocron.JobDefinition { return gocron.DurationJob(sc.interval) },
			every(sc.interval), []time.Duration{time.Second, 10 * time.Second, 40 * time.Second}, 0, even},
		daily,
	})
}

// halfPastOne returns the times at which it is 01:30 in New York. That happens twice when the
// clocks go back, but only the first time is a tick.
func (sc *scenario) halfPastOne(from, to time.Time) []time.Time {
	var all []time.Time
	for _, at := range ticktest.Every(30*time.Minute, from, to) {
		there := at.In(newYork)
		if there.Hour() != 1 || there.Minute() != 30 {
			continue
		}
		if again := there.Add(-time.Hour); again.Hour() == 1 {
			continue
		}
		all = append(all, at)
	}
	return all
}

func (sc *scenario) options() []schedule.Option {
	if sc.zoned {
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
