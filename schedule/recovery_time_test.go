package schedule

import (
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// The times from the death of a runner that internal/tick/recovery/watch.go states.
const (
	nextAttemptWithin = redlock.DefaultTTL + 10*second
	lostReportWithin  = redlock.DefaultTTL + 30*second

	frequentLostReportWithin = redlock.DefaultTTL + 50*second // if ticks are at most 30 s apart
)

func twoPast() gocron.JobDefinition { return gocron.CronJob("2 * * * *", false) }

// runAges are the times into a run at which its replica dies. Beyond four minutes, the age of a run
// has no influence on scans.
var runAges = []time.Duration{0, 3400 * time.Millisecond, 9 * second, 17 * second, 21 * second,
	47 * second, 5 * time.Minute}

// wantAtMost measures once for each of runAges, and checks the longest time.
func wantAtMost(
	t *testing.T, want time.Duration, measure func(f *fleet, age time.Duration) time.Duration,
) {
	t.Parallel()
	var worst time.Duration
	for _, age := range runAges {
		synctest.Test(t, func(t *testing.T) {
			got := measure(newFleet(t, 3), age)
			if worst = max(worst, got); got > want {
				t.Errorf("death after %v: took %v, want at most %v", age, got, want)
			}
		})
	}
	t.Logf("at most %v", worst)
}

// timeUntil returns how long it takes until done reports true, or two minutes.
func timeUntil(done func() bool) time.Duration {
	start := time.Now()
	for !done() && time.Since(start) < 2*time.Minute {
		time.Sleep(50 * time.Millisecond)
	}
	return time.Since(start)
}

// olderRuns is the usual value of runnerIsYoungest.
const olderRuns = false

// runnerAndStandby starts two replicas, one second apart, and returns when the run of 00:02 has
// started. The standby is cut off around that time, so that the runner wins.
func (f *fleet) runnerAndStandby(
	runnerIsYoungest bool, when gocron.JobDefinition, opts ...JobOption,
) (runner *replica) {
	f.sleepUntil(time.Minute + 45*second)
	runner = f.deploy("older", when, time.Hour, opts...)
	time.Sleep(second)
	standby := f.deploy("younger", when, time.Hour, opts...)
	if runnerIsYoungest {
		runner, standby = standby, runner
	}
	f.sleepUntil(2*time.Minute - time.Millisecond)
	outage([]*replica{standby}, 300*time.Millisecond) // until the runner has had its turn
	if runs := f.record.Runs(""); len(runs) != 1 || runs[0].Replica != runner.name {
		f.Fatalf("got %+v, want one run on %s", runs, runner.name)
	}
	return runner
}

func TestNextAttemptStartsSoon(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*replica){
		"crash":    (*replica).crash,
		"shutdown": func(r *replica) { _ = r.Shutdown(canceled()) },
	} {
		for _, youngest := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", youngest=", youngest), func(t *testing.T) {
				wantAtMost(t, nextAttemptWithin, func(f *fleet, age time.Duration) time.Duration {
					runner := f.runnerAndStandby(youngest, twoPast(), WithAttempts(2))
					time.Sleep(age)
					stop(runner)
					return timeUntil(func() bool { return len(f.record.Runs("")) > 1 })
				})
			})
		}
	}
}

func TestLostTickIsReportedSoon(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		when  gocron.JobDefinition
		grace time.Duration
	}{
		"hourly":       {twoPast(), 30 * second},
		"long Grace":   {twoPast(), 30 * time.Minute},
		"every minute": {everyMinute(), 30 * second},
	} {
		t.Run(name, func(t *testing.T) {
			wantAtMost(t, lostReportWithin, func(f *fleet, age time.Duration) time.Duration {
				runner := f.runnerAndStandby(olderRuns, c.when, WithGrace(c.grace))
				time.Sleep(age)
				runner.crash()
				return timeUntil(func() bool { return f.countReported() > 0 })
			})
		})
	}
}

// One scan covers several ticks of a frequent job, so a run can start and die between two scans.
// From the start of that run, the times add up to at most:
//
//	              next scan  then wait  two passes  one failed claim  total
//	next attempt  11.5 s     8 s        0.5 s       -                 20 s
//	lost report   34.5 s     15 s       0.5 s       0.5 s             50.5 s
//
// A claim fails if it meets that of a later tick. The attempt precedes the tick at 20 s.
func TestRecoveryOfFrequentJobs(t *testing.T) {
	t.Parallel()
	for attempts, want := range map[int]time.Duration{
		1: frequentLostReportWithin, 2: nextAttemptWithin} {
		t.Run(fmt.Sprint("attempts=", attempts), func(t *testing.T) {
			wantAtMost(t, want, func(f *fleet, age time.Duration) time.Duration {
				when := gocron.CronJob("*/10 * * * * *", true)
				all := make(map[string]*replica)
				for _, name := range names(2) {
					all[name] = f.deploy(name, when, second, WithAttempts(attempts))
					time.Sleep(second)
				}
				f.sleepUntil(time.Minute + age.Truncate(10*second) + 100*time.Millisecond)
				runs := f.record.Runs("")
				last := runs[len(runs)-1]
				all[last.Replica].crash()
				return timeUntil(func() bool {
					for _, run := range f.record.Runs("")[len(runs):] {
						if run.At.Equal(last.At) {
							return true
						}
					}
					return f.countReported() > 0
				})
			})
		})
	}
}

// The claim for a report or an attempt can fail, as it does when it meets that of a later tick.
func TestFailedLateClaimIsRepeatedSoon(t *testing.T) {
	t.Parallel()
	for _, attempts := range []int{1, 2} {
		t.Run(fmt.Sprint("attempts=", attempts), func(t *testing.T) {
			withRequests(t, func(f *requestFixture) {
				runner := f.replica("runner", hangs, WithAttempts(attempts))
				f.sleepUntilTick(second)
				f.replica("standby", succeeds, WithAttempts(attempts))
				runner.crash()
				claims := func() int { return f.nodes[0].Count("claim") }
				before := claims()
				f.refuse("claim", 0, 1, 2)
				timeUntil(func() bool { return claims() > before })
				f.refuse("claim")
				recovered := func() bool { return len(f.missed.all())+len(f.started.all()) > 1 }
				if took := timeUntil(recovered); took > second/2 {
					f.Errorf("recovered %v after the failed claim, want at most 500ms", took)
				}
			})
		})
	}
}

// In a fast rolling deploy, the old replica stops before or just after the new one's first scan.
func TestReplicaThatJustStartedGetsNextAttempt(t *testing.T) {
	t.Parallel()
	for _, overlap := range []time.Duration{0, 2100 * time.Millisecond} {
		t.Run(overlap.String(), func(t *testing.T) {
			wantAtMost(t, nextAttemptWithin, func(f *fleet, age time.Duration) time.Duration {
				runner := f.runnerAndStandby(olderRuns, twoPast(), WithAttempts(2))
				for _, name := range names(4) {
					f.deploy(name, twoPast(), time.Hour, WithAttempts(2))
				}
				time.Sleep(age + second)
				f.deploy("new", twoPast(), time.Hour, WithAttempts(2))
				time.Sleep(overlap)
				_ = runner.Shutdown(canceled())
				took := timeUntil(func() bool { return len(f.record.Runs("")) > 1 })
				if runs := f.record.Runs(""); len(runs) != 2 || runs[1].Replica != "new" {
					f.Errorf("got %+v, want attempt 2 on the new replica", runs)
				}
				return took
			})
		})
	}
}

// The run lock expires while the runner is cut off, and the result arrives some seconds later.
func TestLateResultIsNotReportedAsLost(t *testing.T) {
	t.Parallel()
	for _, age := range runAges {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t, 3)
			runner := f.runnerAndStandby(olderRuns, twoPast())
			time.Sleep(age)
			outage([]*replica{runner}, 20*second)
			time.Sleep(time.Minute)
			f.wantReports()
		})
	}
}

// The first scan comes while the replica still tries to claim the tick. Only the failure of that
// claim shows that the tick did not run.
func TestTickIsReportedIfAllDataIsLostWithinGrace(t *testing.T) {
	withFleet(t, func(f *fleet) {
		f.deploy("a", twoPast(), 0, WithGrace(time.Minute))
		f.sleepUntil(2*time.Minute - second)
		f.powerCut(5*second, 3)
		time.Sleep(3 * time.Minute)
		f.wantReports("2 lost")
	})
}

func TestReadsOfScans(t *testing.T) {
	t.Parallel()
	const period = 10 * time.Minute
	for name, c := range map[string]struct {
		crontab string
		takes   time.Duration
		want    [2]int // at most: with one attempt, and with two
	}{
		"idle":             {"0 0 3 * * *", 0, [2]int{0, 0}},
		"every minute":     {"0 * * * * *", 5 * second, [2]int{10, 10}},
		"every 10 seconds": {"*/10 * * * * *", 100 * time.Millisecond, [2]int{20, 56}},
		"a long run":       {"0 1 * * * *", time.Hour, [2]int{36, 66}},
	} {
		for i, want := range c.want {
			t.Run(fmt.Sprint(name, ", attempts=", i+1), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					node := fakenode.New("node:1")
					client := clientOn(t, node)
					defer client.Close()
					s, err := New(client, WithLogger(slog.New(slog.DiscardHandler)))
					if err != nil {
						t.Fatal(err)
					}
					defer s.Shutdown(canceled())
					r := &replica{Scheduler: s, fleet: &fleet{T: t}}
					r.job("job", gocron.CronJob(c.crontab, true), c.takes, WithAttempts(i+1))
					r.Start()
					time.Sleep(time.Minute + 50*second)
					before := node.Count("ticks")
					time.Sleep(period)
					got := node.Count("ticks") - before
					if t.Logf("%d reads in %v", got, period); got > want {
						t.Errorf("want at most %d", want)
					}
				})
			})
		}
	}
}
