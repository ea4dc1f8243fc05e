package status_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"html"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// find returns the first group of a pattern in the body.
func (a result) find(pattern string) string {
	a.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(a.Body.String())
	if match == nil {
		a.t.Fatalf("want %q in:\n%.4000s", pattern, a.Body)
	}
	return html.UnescapeString(match[1])
}

// firstIncident returns the address of the first incident on the list of jobs.
func firstIncident(f *fixture, page http.Handler) string {
	f.Helper()
	return "/" + get(f, page, "/").find(`href="([^"]*)">See the ticks`)
}

// A runLog records the runs of several jobs, and fails the test if a tick runs twice.
type runLog struct {
	mu    sync.Mutex
	ticks map[string]schedule.Tick
}

func (l *runLog) around(f *fixture, run task) task {
	return func(ctx context.Context, t schedule.Tick) error {
		l.mu.Lock()
		key := fmt.Sprint(t.Job, " ", t.At)
		if _, ran := l.ticks[key]; ran {
			f.Errorf("%s ran twice", key)
		}
		l.ticks[key] = t
		l.mu.Unlock()
		return run(ctx, t)
	}
}

func (l *runLog) count(match func(schedule.Tick) bool) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for t := range maps.Values(l.ticks) {
		if match(t) {
			n++
		}
	}
	return n
}

func isRerun(t schedule.Tick) bool { return t.Rerun }

// longOutage runs a row for each crontab. The source fails from 00:01:47 for d, and has answered
// for two minutes when longOutage returns.
func (f *fixture) longOutage(d time.Duration, run task, crontabs ...string) (*replica, *runLog) {
	var down atomic.Bool
	var rows []schedule.Job
	runs := &runLog{ticks: make(map[string]schedule.Tick)}
	for i, crontab := range crontabs {
		rows = append(rows, schedule.Job{Name: fmt.Sprint("row-", i),
			When: gocron.CronJob(crontab, true), Run: runs.around(f, run)})
	}
	a := f.replica("web-1", withRows(&down, rows...))
	a.Start()
	f.until("00:01:47")
	down.Store(true)
	time.Sleep(d)
	down.Store(false)
	time.Sleep(2 * time.Minute)
	return a, runs
}

func TestEachMissedTickIsRerunOrNamed(t *testing.T) {
	for _, minutes := range []int{1, 30, 130} {
		t.Run(fmt.Sprint(minutes, " minutes"), func(t *testing.T) {
			if minutes > 30 {
				long.Test(t)
			}
			inBubble(t, func(f *fixture) { checkRerunAfterOutage(f, minutes) })
		})
	}
}

func checkRerunAfterOutage(f *fixture, minutes int) {
	fails := func(t schedule.Tick) bool { return t.Rerun && t.At.Unix()%120 == 0 }
	a, runs := f.longOutage(time.Duration(minutes)*time.Minute,
		func(ctx context.Context, t schedule.Tick) error {
			if fails(t) {
				return errTimeout
			}
			if !t.Rerun && time.Since(t.At) > time.Second {
				return nil // the last tick of the outage starts late, and would overlap the next
			}
			return takes(4*time.Second, nil)(ctx, t)
		}, "*/10 * * * * *", minutely, "2 0 * * *")
	notRunOnTime := func() int {
		since := time.Since(time.Now().Truncate(24 * time.Hour))
		due := int(since/(10*time.Second)+since/time.Minute) + 1
		return due - runs.count(func(t schedule.Tick) bool { return !t.Rerun })
	}
	missed, page := notRunOnTime(), a.controls()
	get(f, page, "/").says(fmt.Sprintf("3 jobs missed %d ticks from 00:01:50", missed))
	address := firstIncident(f, page)
	offered := get(f, page, address+"&do=rerun").find(`Rerun (\d+) ticks`)
	send(f, page, "POST", address, "do=rerun").is(303)
	time.Sleep(5 * time.Minute)

	reruns, failed := runs.count(isRerun), runs.count(fails)
	if fmt.Sprint(reruns) != offered || notRunOnTime() != missed {
		f.Errorf("%d of %s confirmed ticks ran, and %d later ticks did not", reruns, offered,
			notRunOnTime()-missed)
	}
	want := strings.Replace(fmt.Sprintf("%d failed, %d no longer recorded, %d succeeded.", failed,
		missed-reruns, reruns-failed), " 0 no longer recorded,", "", 1)
	f.Log(missed, "missed:", want)
	get(f, page, "/").says(want).lacks("on time")
	get(f, page, address).says("Reruns: " + want)
	get(f, f.replica("web-2").controls(), address).says("Reruns: " + want)
}

func TestAnIncidentKeepsItsSizeWhileTheHistoryMovesOn(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := f.longOutage(30*time.Minute, takes(0, nil), minutely, minutely, minutely)
		f.nodes[0].RestartEmpty()
		for range 6 {
			time.Sleep(5 * time.Minute)
			get(f, a.controls(), "/").says("3 jobs missed 90 ticks from 00:02 to 00:31.")
		}
		page := f.replica("started-later").controls()
		get(f, page, "/").says("90 ticks are no longer recorded, and cannot be rerun. The source of")
		get(f, page, firstIncident(f, page)).says("due 00:02 to 00:31", "30 ticks").lacks("do=rerun")
	})
}

// allPruned is when each node has pruned the first ticks of a job that is due every two minutes. A
// node prunes by the number of its fields, so one that has only the results is the last.
const allPruned = "02:01:00"

func TestARerunKeepsItsResultsAfterTheNodesHavePrunedThem(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const tab = "*/2 * * * *"
		a, _ := f.longOutage(4*time.Minute, func(_ context.Context, t schedule.Tick) error {
			if t.Rerun && t.Job == "row-0" {
				return errTimeout
			}
			return nil
		}, tab, tab, tab)
		page := a.controls()
		address := firstIncident(f, page)
		send(f, page, "POST", address, "do=rerun").is(303)
		f.until("00:11:00")
		other := f.replica("web-2").controls()
		get(f, other, "/").says("2 reruns failed, due from 00:02 to 00:04.")
		f.until(allPruned)
		get(f, other, address).lacks("succeeded")
		get(f, page, address).says("Reruns: 2 failed, 4 succeeded.", errTimeout.Error(),
			"The history no longer shows whether it was rerun later.")
	})
}

func TestARepairedRerunDoesNotFailAgainWhenItIsPruned(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const tab = "*/2 * * * *"
		a, _ := f.longOutage(time.Minute, takes(0, nil), tab, "2 0 * * *", "2 0 * * *")
		page := a.controls()
		address := firstIncident(f, page)
		must(f, schedule.Pause(f.Context(), a.client, "row-0", "")) // the page has not read this yet
		send(f, page, "POST", address, "do=rerun").is(303)
		f.until("00:05:10")
		get(f, page, address).says("1 could not start")
		send(f, page, "POST", "/?job=row-0", "do=resume").is(303)
		send(f, page, "POST", "/?job=row-0", "do=rerun&at=2000-01-01T00:02:00Z").is(303)
		for _, clock := range []string{"00:05:30", allPruned} {
			f.until(clock)
			get(f, page, address).says("Reruns: 3 succeeded.")
		}
	})
}

func TestAConfirmationOfFurtherTicksIsNotTakenForADoubleClick(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.sourceOutage().a
		own := status.Page(a.Scheduler,
			status.WithControls(func(_ *http.Request, _, job string) bool { return job == "row-1" }))
		send(f, own, "POST", missedTicks, "do=rerun").is(303)
		send(f, a.controls(), "POST", missedTicks, "do=rerun").is(409).says("rerunning other ticks")
	})
}

func TestJobsWhoseTurnComesWithoutAQuorumWaitForIt(t *testing.T) {
	inBubble(t, func(f *fixture) {
		o := f.sourceOutage()
		page := o.a.controls()
		get(f, page, missedTicks)
		f.freeze(2)
		send(f, page, "POST", missedTicks, "do=rerun").is(303)
		f.until("00:07:10")
		f.freeze(0)
		f.until("00:09:00")
		o.wantRuns(f, 10, "23", 4)
	})
}

func TestTicksThatARerunLeftOutStayOnTheListOfJobs(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := f.longOutage(10*time.Minute, takes(0, nil), "*/10 * * * * *", "2 0 * * *", "2 0 * * *")
		page := a.controls()
		send(f, page, "POST", firstIncident(f, page), "do=rerun").is(303)
		time.Sleep(time.Minute) // only one job has ticks left
		get(f, page, "/").says("no longer recorded").lacks("on time")
		get(f, f.replica("web-2").controls(), "/").says("1 job missed", "no longer recorded")
	})
}

func TestARerunThatWasLostWithItsReplicaIsShownOnAnother(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := f.longOutage(time.Minute, func(_ context.Context, t schedule.Tick) error {
			if t.Rerun {
				time.Sleep(time.Minute)
			}
			return nil
		}, minutely, minutely, minutely)
		send(f, a.controls(), "POST", firstIncident(f, a.controls()), "do=rerun").is(303)
		time.Sleep(2 * time.Second)
		for _, link := range a.links {
			link.Faults().Partition(true)
		}
		b := f.replica("web-2")
		for i := range 3 {
			b.add(fmt.Sprint("row-", i), minutely, takes(0, nil))
		}
		b.Start()
		f.until("00:09:30")
		get(f, b.controls(), "/").says("Some earlier ticks did not succeed", "3 reruns failed")
	})
}

func TestARerunOutlastsAShortLossOfQuorum(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := f.longOutage(3*time.Minute, takes(20*time.Second, nil), minutely, minutely, minutely)
		page := a.controls()
		address := firstIncident(f, page)
		send(f, page, "POST", address, "do=rerun").is(303)
		f.until("00:06:50") // the reruns wait for the ticks of 00:07
		f.freeze(2)
		f.until("00:06:55")
		f.freeze(0)
		f.until("00:11:00")
		get(f, page, address).says("Reruns: 9 succeeded.")
		get(f, page, "/").says("All 3 jobs are on time")
	})
}

func TestARerunThatFitsNoGapNamesTheTicksThatItDisplaced(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := f.longOutage(time.Minute, takes(40*time.Second, nil), minutely, minutely, minutely)
		page := a.controls()
		address := firstIncident(f, page)
		send(f, page, "POST", address, "do=rerun").is(303)
		f.until("00:09:00")
		get(f, page, "/").says("3 succeeded. 3 later ticks skipped during a rerun.")
		get(f, page, address).says("due 00:06", "The tick was due during a rerun")
	})
}

// A lineCounter counts the log lines about reruns that did not start.
type lineCounter struct{ atomic.Int64 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(int64(strings.Count(string(line), "outcome=not_started")))
	return len(line), nil
}

func TestARerunGoesOnWhenTheNodesLoseItsRecords(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var undone lineCounter
		page := f.sourceOutage(schedule.WithLogger(slog.New(slog.NewTextHandler(&undone, nil)))).
			a.controls()
		send(f, page, "POST", missedTicks, "do=rerun").is(303)
		f.until("00:07:02")
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		f.until("00:08:30")
		get(f, page, missedTicks).says("16 could not start").lacks("working through")
		if n := undone.Load(); n != 16 {
			f.Errorf("the log names %d ticks as not started, want 16", n)
		}
	})
}

func TestRunsThatFailWithOneErrorAreOneIncident(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		for i := range 5 {
			a.add(fmt.Sprint("job-", i), minutely, func(_ context.Context, t schedule.Tick) error {
				switch {
				case t.Rerun:
					return nil
				case i == 0:
					return fmt.Errorf("no file for %v", t.At)
				}
				return errors.New("secret\n" + markup)
			}, schedule.WithHistory(8))
		}
		a.Start()
		f.until("00:20:10")
		page := a.controls()
		index := get(f, page, "/").says("4 jobs failed in 80 ticks from 00:01 to 00:20.", "no file for")
		if n := strings.Count(index.lacks(markup).find(`(?s)<main>(.*?)</section>`), "secret"); n != 1 {
			f.Errorf("the summary has the error %d times, want once", n)
		}
		address := firstIncident(f, page)
		for _, target := range []string{"/", address} {
			get(f, status.Page(a.Scheduler, status.WithoutErrors()), target).lacks("secret")
		}
		offered := get(f, page, address+"&do=rerun").find(`Rerun (\d+) ticks`)
		send(f, page, "POST", address, "do=rerun").is(303)
		f.until("00:20:50")
		get(f, page, address).says("no longer recorded, " + offered + " succeeded.").lacks("job-0")
	})
}

func TestARerunLeavesOutTicksThatTheRowNoLongerHas(t *testing.T) {
	for name, loaded := range map[string]bool{"loaded": true, "just edited": false} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) { checkRerunOfEditedRows(f, loaded) })
		})
	}
}

func checkRerunOfEditedRows(f *fixture, loaded bool) {
	var down, edited atomic.Bool
	runs := &runLog{ticks: make(map[string]schedule.Tick)}
	run := runs.around(f, takes(0, nil))
	reminder := func(name string, minute int) schedule.Job {
		at := time.Date(2000, 1, 1, 0, minute, 0, 0, time.UTC)
		return schedule.Job{Name: name, Run: run,
			When: gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at))}
	}
	a := f.replica("web-1", schedule.WithSource(
		func(context.Context, ...string) ([]schedule.Job, error) {
			rows := []schedule.Job{reminder("moved", 2), row("longer", "2 0 * * *", run),
				row("spread", "2 0 * * *", run), reminder("same", 2), row("later", "2 0 * * *", run)}
			if down.Load() {
				return nil, errTimeout
			}
			if edited.Load() {
				rows[0], rows[1] = reminder("moved", 10), row("longer", "2 0,9 * * *", run)
				rows[4] = row("later", "10 0 * * *", run)
				rows[2].Options = []schedule.JobOption{schedule.WithSpread(time.Minute)}
			}
			return rows, nil
		}, time.Minute))
	a.Start()
	f.until("00:01:47")
	down.Store(true)
	f.until("00:02:47")
	down.Store(false)
	f.until("00:06:30")
	page := a.controls()
	address := firstIncident(f, page)
	if edited.Store(true); loaded {
		f.until("00:08:00")
		get(f, page, address+"&do=rerun").says("Rerun 3 ticks?", "2 ticks are left out: the job's")
	}
	send(f, page, "POST", address, "do=rerun").is(303)
	f.until("00:11:00")
	get(f, page, address).says("3 succeeded", "schedule has changed")
	for _, job := range []string{"moved", "later"} {
		if n := runs.count(func(t schedule.Tick) bool { return t.Job == job }); n != 1 {
			f.Errorf("%s ran %d times, want once", job, n)
		}
	}
}

func TestOneConfirmationStartsOneManualRun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var runs atomic.Int64
		a, b := f.replica("web-1"), f.replica("web-2")
		a.add("mail", nightly, func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
		a.Start()
		f.until("00:01:00")
		for want := int64(1); want <= 2; want++ {
			form := "do=run&key=" + get(f, a.controls(), "/?job=mail&do=run").find(`"key" value="(\w+)"`)
			click := func(r *replica) { send(f, r.controls(), "POST", "/?job=mail", form).is(303) }
			go click(a)
			click(a)
			time.Sleep(120 * time.Millisecond)
			click(b)
			time.Sleep(time.Minute)
			click(a)
			if time.Sleep(time.Second); runs.Load() != want {
				f.Fatalf("got %d runs after %d confirmations", runs.Load(), want)
			}
		}
		send(f, a.controls(), "POST", "/?job=mail", "do=run&key="+strings.Repeat("k", 65)).is(400)
	})
}

func TestARepeatedConfirmationDoesNotSucceedWithoutARun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var runs atomic.Int64
		startWorker := func(name string) *replica {
			r := f.replica(name)
			r.add("mail", nightly, func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
			r.Start()
			return r
		}
		old, a, b := startWorker("worker-1"), f.replica("web-1"), f.replica("web-2")
		click := func(r *replica) result {
			return send(f, r.controls(), "POST", "/?job=mail", "do=run&key=k")
		}
		f.until("00:01:00")
		old.stop()
		go click(a)
		time.Sleep(200 * time.Millisecond)
		if got := click(b); got.Code != 503 {
			f.Errorf("got status %d although no replica has the job, want 503", got.Code)
		}
		f.until("00:02:00")
		startWorker("worker-2")
		f.until("00:03:00")
		click(b).is(303)
		if time.Sleep(time.Second); runs.Load() != 1 {
			f.Errorf("got %d runs, want 1", runs.Load())
		}
	})
}

func TestADoubleClickKeepsTheResultsOfQuickReruns(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const tab = "*/2 * * * *"
		a, _ := f.longOutage(time.Minute, func(_ context.Context, t schedule.Tick) error {
			if t.Rerun {
				return errTimeout
			}
			return nil
		}, tab, tab, tab)
		page := a.controls()
		address := firstIncident(f, page)
		send(f, page, "POST", address, "do=rerun").is(303)
		time.Sleep(500 * time.Millisecond) // the reruns have ended, but the page has not read that
		send(f, page, "POST", address, "do=rerun").is(303)
		f.until(allPruned)
		get(f, page, address).says("Reruns: 3 failed.")
	})
}

// Nodes prune at different times, and a commit may reach only a majority.
func TestARerunStartsIfOnlyTheSlowestNodeHasTheTicksRecord(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("job", minutely, takes(0, errTimeout))
		a.Start()
		f.until("00:01:10")
		at := time.Now().Truncate(time.Minute)
		ms := fmt.Sprint(at.UnixMilli())
		result := "7 1 fail " + ms + " 0 ql1:web-1/x\ntimeout"
		for i, fields := range []map[string]string{
			{"low": ms}, {"e" + ms: result}, {"e" + ms: result, "t" + ms: "7 once ql1:web-1/x"},
		} {
			fields["gone"] = "0" // nothing was evicted
			f.nodes[i].SetHash("ql:h:ql:job:job", fields, time.Hour)
		}
		f.nodes[2].Faults().DelayReplies(func() time.Duration { return time.Millisecond })
		_, err := schedule.Rerun(f.Context(), a.client, "job", at)
		must(f, err)
	})
}

func TestAnIncidentCountsOnlyItsOwnReruns(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, b := f.replica("web-1"), f.replica("web-2")
		for i := range 7 {
			a.add(fmt.Sprint("job-", i), "1 0 * * *", func(_ context.Context, t schedule.Tick) error {
				if t.Rerun && (i > 0 || t.Attempt > 2) {
					return nil
				}
				return errors.New([]string{"no disk", "no mail"}[i/4])
			})
		}
		a.Start()
		f.until("00:02:00")
		const period = "&from=2000-01-01T00:01:00Z&to=2000-01-01T00:01:00Z"
		address := func(err string) string {
			return fmt.Sprintf("/?ticks=failed%s&error=%08x", period, crc32.ChecksumIEEE([]byte(err)))
		}
		send(f, a.controls(), "POST", address("no disk"), "do=rerun").is(303)
		f.until("00:03:00")
		for _, r := range []*replica{a, b} {
			get(f, r.controls(), address("no disk")).says("Reruns: 1 failed, 3 succeeded.")
			get(f, r.controls(), address("no mail")).says("3 jobs failed").lacks("Reruns", "job-0")
		}
		send(f, a.controls(), "POST", address("no mail"), "do=rerun").is(303)
		send(f, a.controls(), "POST", "/?job=job-0", "do=rerun&at=2000-01-01T00:01:00Z").is(303)
		f.until("00:04:00")
		for _, r := range []*replica{a, b} {
			get(f, r.controls(), address("no disk")).says("Reruns: 4 succeeded.")
			get(f, r.controls(), address("no mail")).says("Reruns: 3 succeeded.")
			get(f, r.controls(), "/?ticks=missed"+period).lacks("Reruns")
		}
	})
}

func TestAnIncidentCountsNoRerunOfAnExactlyOnceJob(t *testing.T) {
	inBubble(t, func(f *fixture) {
		r := f.replica("web-1", schedule.WithCheckpoints(checkpointtest.New()))
		for i := range 3 {
			r.add(fmt.Sprint("job-", i), "1 0 * * *", takes(0, errors.New("no disk")))
		}
		r.add("bill", "1 0 * * *", func(_ context.Context, t schedule.Tick) error {
			if t.Rerun {
				return nil
			}
			return errors.New("no price")
		}, schedule.WithExactlyOnce())
		r.Start()
		f.until("00:02:00")
		send(f, r.controls(), "POST", "/?job=bill", "do=rerun&at=2000-01-01T00:01:00Z").is(303)
		f.until("00:03:00")
		get(f, r.controls(), "/?ticks=failed&from=00:01&to=00:01").
			says("3 jobs failed").lacks("Reruns", "bill")
	})
}
