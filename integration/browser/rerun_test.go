package browser

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const longIncident = "?ticks=missed&from=2000-01-01T00%3A02%3A00Z&to=2000-01-01T02%3A11%3A00Z"

func TestScreenshotsOfALongOutageAndItsRerun(t *testing.T) {
	b := openTab(t).withoutScripts()
	responses := recording{}
	synctest.Test(t, func(t *testing.T) { simulateLongOutage(t, responses) })
	server := httptest.NewServer(responses)
	defer server.Close()
	b.open(server.URL + "/before/")
	b.awaitText("4 jobs missed 391 ticks from 00:02 to 02:11")
	b.awaitText("no longer recorded, and cannot be rerun")
	b.screenshot("outage")
	b.open(server.URL + "/before/" + longIncident + "&do=rerun")
	b.awaitText("1 tick is left out: the job's schedule has changed")
	b.screenshot("outage-question")
	b.open(server.URL + "/after/")
	b.awaitText("Reruns of the ticks from 00:02 to 02:11: 3 failed")
	b.screenshot("outage-after")
	b.open(server.URL + "/after/" + longIncident)
	b.awaitText("1 later tick skipped during a rerun")
	b.awaitText("the mailbox is full")
	b.screenshot("outage-result")
}

// simulateLongOutage lets the source fail for 130 minutes, moves a missed reminder, and reruns the
// incident. Three reruns fail, and one takes longer than its job's interval.
func simulateLongOutage(t *testing.T, responses recording) {
	client, err := redlocktest.Start(t, 3).Client(redlock.Config{Identity: "web-7f4b-m7t8z"})
	must(t, err)
	run := func(_ context.Context, tick schedule.Tick) error {
		if tick.At.Equal(at(1, 2, 0)) {
			return errors.New("the mailbox is full")
		}
		if tick.At.Equal(at(1, 2, 11)) && tick.Job == "sync-acme" {
			time.Sleep(50 * time.Second)
		}
		time.Sleep(10 * time.Second)
		return nil
	}
	source := func(context.Context, ...string) (rows []schedule.Job, err error) {
		if d := time.Since(at(1, 0, 1)) - 45*time.Second; d > 0 && d < 130*time.Minute {
			return nil, errors.New("connection refused")
		}
		for _, name := range []string{"sync-acme", "sync-globex", "sync-initech"} {
			rows = append(rows, schedule.Job{Name: name, When: gocron.DurationJob(time.Minute), Run: run})
		}
		due := at(1, 1, 0)
		if time.Now().After(at(1, 2, 14)) {
			due = at(1, 9, 0)
		}
		return append(rows, schedule.Job{Name: "reminder-17", Run: run,
			When: gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(due))}), nil
	}
	s := scheduler(t, client, schedule.WithSource(source, 20*time.Second))
	s.Start()
	time.Sleep(time.Until(at(1, 2, 15)) + 20*time.Second)
	responses.take("/before/", s, longIncident+"&do=rerun")
	post := httptest.NewRequest(http.MethodPost, "/"+longIncident, strings.NewReader("do=rerun"))
	post.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	status.Page(s, status.WithControls(allowAll)).ServeHTTP(httptest.NewRecorder(), post)
	time.Sleep(30 * time.Minute)
	responses.take("/after/", s, longIncident)
}

func TestRunsThatFailWithOneErrorAreRerunTogether(t *testing.T) {
	b, v := openTab(t), startService(t)
	when := dailyAt(time.Now().Add(5 * time.Second))
	for i := range 8 {
		_, err := v.Add(fmt.Sprint("invoices-", i), when, invoices)
		must(t, err)
	}
	b.open(v.url)
	b.awaitText("8 jobs failed in 8 ticks")
	b.await(`document.querySelector("#summary").innerText.split(arg).length === 2`, "bank is closed")
	b.screenshot("incident-failed")
	b.click("See the ticks")
	b.click("Rerun 8 ticks")
	b.click("Rerun them")
	b.awaitText("Reruns: 8 succeeded")
}

func TestAConfirmationThatIsSubmittedTwiceStartsOneRun(t *testing.T) {
	b, v := openTab(t), startService(t)
	var runs atomic.Int64
	_, err := v.Add("mail", dailyAt(time.Now().Add(-time.Hour)),
		func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
	must(t, err)
	b.open(v.url + "?job=mail&do=run")
	// This stands for a first click whose response the browser has not shown yet.
	b.MustEval(`() => fetch(document.forms[0].action,
		{method: "POST", body: new URLSearchParams(new FormData(document.forms[0]))})`)
	b.click("Run it")
	b.awaitText("succeeded on web-1")
	if v.posts.Load() != 2 || runs.Load() != 1 {
		t.Errorf("got %d POSTs and %d runs, want 2 and 1", v.posts.Load(), runs.Load())
	}
}

func TestRunAgainRunsOnceAlthoughItsFormIsSentTwice(t *testing.T) {
	b, v := openTab(t), startService(t)
	var runs atomic.Int64
	_, err := v.Add("export", dailyAt(time.Now().Add(3*time.Second)),
		func(context.Context, schedule.Tick) error { runs.Add(1); return nil })
	must(t, err)
	b.open(v.url + "?job=export")
	b.awaitText("Run again")
	b.screenshot("again-offer")
	b.click("Run again")
	b.awaitText("The work is done a second time")
	b.screenshot("again-question")
	b.MustEval(`() => sessionStorage.form = new URLSearchParams(new FormData(document.forms[0]))`)
	b.click("Run it again")
	b.awaitText("succeeded on web-1")
	b.screenshot("again-result")
	code := b.MustEval(`async () => (await fetch(location.pathname + "?job=export",
		{method: "POST", body: new URLSearchParams(sessionStorage.form)})).status`).Int()
	if code != http.StatusConflict || runs.Load() != 2 {
		t.Errorf("got the status %d and %d runs, want 409 and 2", code, runs.Load())
	}
}
