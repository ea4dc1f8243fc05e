package status_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/status"
)

func row(name, crontab string, run task) schedule.Job {
	return schedule.Job{Name: name, When: gocron.CronJob(crontab, false), Run: run}
}

// withRows returns a source that fails while down is set.
func withRows(down *atomic.Bool, rows ...schedule.Job) schedule.Option {
	return schedule.WithSource(func(context.Context, ...string) ([]schedule.Job, error) {
		if down.Load() {
			return nil, errors.New("password hunter2 refused " + markup)
		}
		return rows, nil
	}, time.Minute)
}

func TestAFailingSourceIsShownButFailsNoProbe(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var down atomic.Bool
		a := f.replica("web-1", withRows(&down, row("report", nightly, takes(0, nil))))
		page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
		get(f, metrics, "/").lacks("\nquorumlock_source_") // not known yet
		a.Start()
		f.until("00:01:30")
		down.Store(true)
		f.until("00:05:00")
		const since = "The source has been failing on this replica since 00:02"
		get(f, page, "/").says("The source of jobs fails", since, "hunter2").lacks(markup, "on time")
		get(f, page, "/?job=report").says(since, "a row of the source")
		get(f, status.Page(a.Scheduler, status.WithoutErrors()), "/").says(since).lacks("hunter2")
		get(f, metrics, "/").has("\nquorumlock_source_up 0\n", "\nquorumlock_source_rows 1\n")
		get(f, status.Health(a.Scheduler), "/?need=quorum").is(200).says("source of jobs fails").
			lacks("hunter2")
		down.Store(false)
		f.until("00:06:30")
		get(f, page, "/").says("The job is on time").lacks("failing")
		get(f, metrics, "/").has("\nquorumlock_source_up 1\n", sample("failures", "report", 0))
	})
}

func TestInvalidRowsAreListedWithinBoundsAndBecomeNoLabels(t *testing.T) {
	inBubble(t, func(f *fixture) {
		huge := strings.Repeat("a", 1<<20)
		rows := []schedule.Job{row(markup, markup, takes(0, nil)), row(huge, nightly, takes(0, nil))}
		for i := range 118 {
			rows = append(rows, row(fmt.Sprintf("bad-%03d", i), "61 * * * *", takes(0, nil)))
		}
		a := f.replica("web-1", withRows(new(atomic.Bool), rows...))
		a.Start()
		f.until("00:00:10")
		page := status.Page(a.Scheduler)
		get(f, page, "/").says("The source has 120 invalid rows", "bad-007", "61", "first 100 of 120").
			lacks(markup, huge[:1000], "bad-117", "redlock:")
		get(f, page, "/?q=bad-007").says("bad-007").lacks("bad-008")
		get(f, page, "/?job=bad-007").is(404).says("invalid row with this name", "61")
		get(f, status.Metrics(a.Scheduler), "/").has("\nquorumlock_source_invalid_rows 120\n").
			lacks("bad-")
	})
}

func TestOnlyAHundredRowsThatCanAlertHaveSeries(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rows := []schedule.Job{row("a-healthy", "1 * * * *", takes(0, nil)),
			row("a-hangs", "1 * * * *", hangsAfter(0)), row("a-paused", nightly, takes(0, nil))}
		for i := range 101 {
			rows = append(rows, row(fmt.Sprint("fails-", i), "15 * * * *", takes(0, errTimeout)))
		}
		a := f.replica("web-1", withRows(new(atomic.Bool), rows...))
		a.add("of-add", nightly, takes(0, nil))
		a.Start()
		f.until("00:00:30")
		must(f, schedule.Pause(f.Context(), a.client, "a-paused", ""))
		f.until("00:12:00")
		metrics := status.Metrics(a.Scheduler)
		get(f, metrics, "/").has(sample("running", "a-hangs", 1), sample("paused", "a-paused", 1),
			sample("failures", "of-add", 0)).lacks("a-healthy", "fails-")
		f.until("00:15:30")
		got := get(f, metrics, "/").has("\nquorumlock_source_failing_rows 101\n",
			sample("failures", "fails-0", 1)).lacks("a-paused")
		if n := strings.Count(got.Body.String(), "\nquorumlock_job_failures{"); n != 101 {
			t.Errorf("got series for %d jobs, want 100 rows and the job of Add", n)
		}
	})
}

func TestManyFailingRowsHideNoOtherAlert(t *testing.T) {
	inBubble(t, func(f *fixture) {
		owing := row("z-owes", "1 * * * *", takes(0, errTimeout))
		owing.Options = []schedule.JobOption{schedule.WithExactlyOnce()}
		rows := []schedule.Job{owing, row("z-hangs", "1 * * * *", hangsAfter(0))}
		for i := range 120 {
			rows = append(rows, row(fmt.Sprint("fails-", i), "1 * * * *", takes(0, errTimeout)))
		}
		a := f.replica("web-1", withRows(new(atomic.Bool), rows...),
			schedule.WithCheckpoints(checkpointtest.New()))
		a.Start()
		f.until("00:12:00")
		get(f, status.Metrics(a.Scheduler), "/").has(sample("owed_ticks", "z-owes", 1),
			sample("running", "z-hangs", 1), sample("failures", "fails-0", 1))
	})
}

func TestTheRowThatHasOwedLongestKeepsItsSeries(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rows := []schedule.Job{row("z-first", "1 * * * *", takes(0, errTimeout))}
		for i := range 100 {
			rows = append(rows, row(fmt.Sprint("later-", i), "2 * * * *", takes(0, errTimeout)))
		}
		for i := range rows {
			rows[i].Options = []schedule.JobOption{schedule.WithExactlyOnce()}
		}
		a := f.replica("web-1", withRows(new(atomic.Bool), rows...),
			schedule.WithCheckpoints(checkpointtest.New()))
		a.Start()
		f.until("00:02:05")
		got := get(f, status.Metrics(a.Scheduler), "/").has(sample("owed_ticks", "z-first", 1))
		if n := strings.Count(got.Body.String(), "\nquorumlock_job_owed_ticks{"); n != 100 {
			t.Errorf("got series for %d rows, want 100", n)
		}
	})
}

func TestOneTimeJobsOfAddAreLimitedApartFromRows(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1", withRows(new(atomic.Bool), row("a-row", nightly, takes(0, nil))))
		remind := func(name string, after time.Duration, run task) {
			when := gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(time.Now().Add(after)))
			_, err := a.Add(name, when, run)
			must(f, err)
		}
		remind("hangs", time.Minute, hangsAfter(0))
		for i := range 99 {
			remind(fmt.Sprint("waits-", i), time.Hour, takes(0, nil))
		}
		a.Start()
		f.until("00:12:00")
		metrics := status.Metrics(a.Scheduler)
		get(f, metrics, "/").has(sample("running", "waits-0", 0))
		remind("waits-99", time.Hour, takes(0, nil))
		get(f, metrics, "/").has(sample("running", "hangs", 1), sample("running", "a-row", 0)).
			lacks("waits-")
	})
}

func TestAnInvalidRowIsFoundByNameAndTagWithTheReasonOfItsSource(t *testing.T) {
	inBubble(t, func(f *fixture) {
		rows := []schedule.Job{row("valid", nightly, takes(0, nil))}
		rows[0].Options = []schedule.JobOption{schedule.WithRowError(nil)}
		for i := range 110 {
			rows = append(rows, schedule.Job{Name: fmt.Sprintf("bad-%03d", i),
				Options: []schedule.JobOption{schedule.WithTags(fmt.Sprint("customer-", i)),
					schedule.WithZone(nil), schedule.WithRowError(errors.New("no zone " + markup))}})
		}
		a := f.replica("web-1", withRows(new(atomic.Bool), rows...))
		a.Start()
		f.until("00:00:10")
		get(f, a.controls(), "/").says("110 invalid rows")
		for _, target := range []string{"/?q=bad-109", "/?q=Customer-109", "/?job=bad-109"} {
			get(f, a.controls(), target).says("bad-109", "no zone").
				lacks(markup, "WithZone", "No job has", "bad-001")
		}
	})
}
