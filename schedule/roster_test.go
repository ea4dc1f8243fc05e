package schedule

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

var jobInKey = regexp.MustCompile(`ql:(?:job|run):(job|row)-`)

// Eight replicas have ten jobs. Whatever else they do, only a tick's owner claims it, and only a
// job's watchers read its history.
func TestOnlyOwnersClaimAndOnlyWatchersScan(t *testing.T) {
	t.Parallel()
	const replicas, jobs = 8, 10
	add := func(s *Scheduler, name string, takes time.Duration) {
		_, _ = s.Add(name, everyMinute(), func(context.Context, Tick) error {
			time.Sleep(takes)
			return nil
		})
	}
	addAll := func(s *Scheduler, takes time.Duration) {
		for i := range jobs {
			add(s, fmt.Sprint("job-", i), takes)
		}
	}
	for name, c := range map[string]struct {
		scans       int                // of a tick by one replica
		setUp, each func(s *Scheduler) // each is called every second
		source      Source
	}{
		"short runs": {scans: 1, setUp: func(s *Scheduler) { addAll(s, 0) }},
		"long runs":  {scans: 2, setUp: func(s *Scheduler) { addAll(s, 30*second) }},
		"one job is replaced every second": {scans: 1, setUp: func(s *Scheduler) { addAll(s, 0) },
			each: func(s *Scheduler) {
				_ = s.Remove("other")
				_, _ = s.Add("other", gocron.DurationJob(time.Duration(time.Now().Unix())*second),
					func(context.Context, Tick) error { return nil })
			}},
		"rows that come and go": {scans: 1, source: func(context.Context, ...string) ([]Job, error) {
			var rows []Job
			for i := range jobs {
				run := func(context.Context, Tick) error { return nil }
				rows = append(rows, Job{Name: fmt.Sprint("job-", i), When: everyMinute(), Run: run},
					Job{Name: fmt.Sprint("old-", i), When: halfPast(), Run: run},
					Job{Name: fmt.Sprint("older-", i), When: halfPast(), Run: run})
			}
			now := time.Now().Truncate(5 * second)
			return append(rows, Job{Name: fmt.Sprint("row-", now.Unix()), When: halfPast(),
				Run: rows[0].Run, Since: now}), nil
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				node := fakenode.New("node:6379")
				node.Faults().DelayReplies(func() time.Duration { return time.Millisecond })
				var all []*Scheduler
				for range replicas {
					client := clientOn(t, node)
					defer client.Close()
					var opts []Option
					if c.source != nil {
						opts = append(opts, WithSource(c.source, 5*second))
					}
					s, _ := New(client, opts...)
					defer s.Shutdown(t.Context())
					if all = append(all, s); c.setUp != nil {
						c.setUp(s)
					}
					s.Start()
					time.Sleep(second / 2)
				}
				var mu sync.Mutex
				calls := make(map[string]int) // by script, and by the start of the job's name
				node.OnExec(func(script string, args []string) {
					mu.Lock()
					defer mu.Unlock()
					job := jobInKey.FindStringSubmatch(args[0])
					if job != nil && time.Now().UTC().Minute() == 1 {
						calls[script+" "+job[1]]++
					}
				})
				for time.Now().UTC().Minute() < 1 || time.Now().Second() < 58 {
					if time.Sleep(second); c.each != nil {
						for _, s := range all {
							c.each(s)
						}
					}
				}
				mu.Lock()
				defer mu.Unlock()
				claims, scans := calls["claim job"], calls["ticks job"]
				if claims != jobs || scans != 3*jobs*c.scans {
					t.Errorf("got %d claims and %d scans, want %d and %d", claims, scans, jobs, 3*jobs*c.scans)
				}
				if reads := calls["ticks row"] + calls["note row"]; reads > 12*3*2 {
					t.Errorf("12 new rows caused %d calls, want them only from the watchers", reads)
				}
			})
		})
	}
}

// Slow checks are a sign of overload, which more claims would make worse.
func TestOnlyFrontRanksClaimAfterASlowCheck(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		node := fakenode.New("node:6379")
		source := func(context.Context, ...string) ([]Job, error) {
			time.Sleep(2 * second) // so the owner is late
			run := func(context.Context, Tick) error { return nil }
			return []Job{{Name: "job", When: everyMinute(), Run: run}}, nil
		}
		for range 10 {
			client := clientOn(t, node)
			defer client.Close()
			s, _ := New(client, WithSource(source, time.Hour))
			defer s.Shutdown(t.Context())
			s.Start()
		}
		time.Sleep(59 * second)
		node.Faults().DelayReplies(fakenode.Fixed(210 * time.Millisecond))
		before := node.Count("claim")
		time.Sleep(15 * second)
		if claims := node.Count("claim") - before; claims < 1 || claims > 3 {
			t.Errorf("got %d claims, want 1 to 3", claims)
		}
	})
}

// With dead or stale entries on the roster, the one replica that is left keeps all bounds.
func TestSurvivorNeedsNoOwnerAndNoWatcher(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		attempts int
		diesAt   time.Duration // the tick is due after a minute
		within   time.Duration // from then until the second event
	}{
		"the owner dies before the tick": {1, 59 * second, 2 * second},
		"the runner dies at once":        {1, 61 * second, 40 * second},
		"the runner dies after a skim":   {1, 85 * second, 40 * second},
		"the runner of an attempt dies":  {2, 61 * second, 20 * second},
		"it dies after the first 10 s":   {2, 75 * second, 20 * second},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var all []*replica
				for _, name := range names(8) {
					all = append(all, f.deploy(name, gocron.CronJob("1 * * * *", false), time.Hour,
						WithAttempts(c.attempts)))
				}
				f.sleepUntil(c.diesAt)
				before := len(f.record.Runs(""))
				survivor := slices.IndexFunc(all, func(r *replica) bool {
					j := r.jobs.findJob("job")
					return !j.claimer.Rank.Watches() && j.active.Load() == 0
				})
				for _, r := range slices.Delete(all, survivor, survivor+1) {
					r.crash()
				}
				time.Sleep(c.within)
				if got := len(f.record.Runs("")) - before + f.countReported(); got != 1 {
					f.Errorf("got the runs %v and the reports %v, want one more run or one report",
						f.record.Runs(""), f.reports())
				}
			})
		})
	}
}

// No tick waits for a replica that lacks its job, or that has shut down.
func TestOnlyPeersAreWaitedFor(t *testing.T) {
	withFleet(t, func(f *fleet) {
		var started events
		var all []*replica
		for i, name := range names(9) {
			r := f.replica(name, 0, WithObserver(&Observer{Started: started.add}))
			r.job(fmt.Sprint("service-", i%3), everySecond(), 0)
			r.job(name, everySecond(), 0)
			r.Start()
			all = append(all, r)
		}
		f.sleepUntil(10*second + second/2)
		f.stop(all[:4])
		f.sleepUntil(20 * second)
		f.stop(all[4:])
		for _, e := range started.all() {
			if at := e.Tick.At.Sub(f.at(0)); e.Late > 50*time.Millisecond && at != 11*second {
				f.Errorf("%s: the tick at %v started %v late", e.Tick.Job, at, e.Late)
			}
		}
		f.record.All(f, "service-1", f.due(second)[:19])
	})
}

// A replica that has only peeked at a new row remembers its closed ticks, as a watcher does.
func TestSkimmedTickStaysClosedAfterALossOfData(t *testing.T) {
	withFleet(t, func(f *fleet) {
		d := newDatabase(f)
		d.put(Job{Name: "other", When: everyMinute(), Run: (&replica{fleet: f}).recordingRun(0)})
		for range 4 {
			d.start()
		}
		f.sleepUntil(21 * second)
		d.set("1 * * * *")
		d.must(Refresh(f.Context(), d.operator))
		f.sleepUntil(59 * second)
		f.nodes.Node(2).Stop() // it keeps the schedule, and lacks the result
		f.sleepUntil(2*time.Minute + 5*second)
		f.stop(slices.DeleteFunc(slices.Clone(d.replicas), func(r *replica) bool {
			return r.jobs.findJob("job").recovery.LeftToWatchers()
		}))
		f.powerCut(second, 2)
		time.Sleep(time.Minute)
		if slices.ContainsFunc(f.missed.all(), func(e TickEvent) bool { return e.Tick.Job == "job" }) {
			f.Errorf("got the reports %v, want none of the tick that ran", f.missed.all())
		}
	})
}
