package status_test

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// errRequest is what net/http returns for a request that has failed.
var errRequest = &url.Error{Op: "Get", URL: "https://rates.example/v1?key=hunter2", Err: io.EOF}

func wantOnlyTheHost(f *fixture, page http.Handler, job string) {
	f.Helper()
	get(f, page, "/").lacks("hunter2")
	get(f, page, "/?job="+job).says("rates.example").lacks("hunter2")
}

func TestThePageShowsOnlyTheHostOfAURLInARunsError(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, p := f.replica("web-1"), f.program("web-2")
		a.add("fails", minutely, takes(0, errRequest))
		a.add("retries", minutely, takes(0, errRequest), schedule.WithRetry(1, time.Minute))
		a.add("panics", minutely, func(context.Context, schedule.Tick) error { panic(errRequest) })
		p.add("gocron", minutely, takes(0, errRequest))
		a.Start()
		p.Start()
		f.until("00:01:10")
		for _, job := range []string{"fails", "retries", "panics"} {
			wantOnlyTheHost(f, status.Page(a.Scheduler), job)
		}
		wantOnlyTheHost(f, p.page, "gocron")
	})
}

func TestThePageShowsOnlyTheHostOfAURLInTheErrorOfAnOwedTick(t *testing.T) {
	inBubble(t, func(f *fixture) {
		store := checkpointtest.New()
		a := f.replica("web-1", schedule.WithCheckpoints(store))
		a.add("bill", minutely, takes(0, errRequest), schedule.WithExactlyOnce())
		a.Start()
		page := status.Page(a.Scheduler, status.WithControls(permitAll))
		f.until("00:01:10")
		wantOnlyTheHost(f, page, "bill")

		store.Fail(errRequest)
		f.until("00:03:50")
		wantOnlyTheHost(f, page, "bill")
		send(f, page, http.MethodPost, "/?job=bill", skipFirstTick).is(503).lacks("hunter2")
	})
}

func TestThePageShowsOnlyTheHostOfAURLInTheErrorOfASource(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var down atomic.Bool
		source := func(context.Context, ...string) ([]schedule.Job, error) {
			if down.Load() {
				return nil, errRequest
			}
			invalid := row("invalid", minutely, takes(0, nil))
			invalid.Options = []schedule.JobOption{schedule.WithRowError(errRequest)}
			return []schedule.Job{row("report", minutely, takes(0, nil)), invalid}, nil
		}
		a := f.replica("web-1", schedule.WithSource(source, time.Minute))
		a.Start()
		f.until("00:00:30")
		get(f, status.Page(a.Scheduler), "/").says("rates.example").lacks("hunter2")
		down.Store(true)
		f.until("00:05:00")
		wantOnlyTheHost(f, status.Page(a.Scheduler), "report")
	})
}
