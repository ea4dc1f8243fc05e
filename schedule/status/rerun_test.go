package status_test

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/status"
)

var againLink = regexp.MustCompile(`(do=rerun&amp;at=2000-01-01T00%3A01%3A00Z&amp;token=\d+)"`)

// againForm returns the form that runs the first tick of the job "sync" again.
func againForm(t testing.TB, page http.Handler) string {
	t.Helper()
	link := againLink.FindStringSubmatch(get(t, page, "/?job=sync").Body.String())
	if link == nil {
		t.Fatal("the page does not offer to run the first tick again")
	}
	return html.UnescapeString(link[1])
}

func TestRunAgainRunsOnceForEachForm(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var runs atomic.Int32
		p := f.program("web-1")
		p.add("sync", "1 0 * * *", func(context.Context, schedule.Tick) error {
			runs.Add(1)
			return nil
		})
		p.Start()
		f.until("00:02:00")
		form := againForm(f, p.page)
		get(f, p.page, "/?job=sync&"+form).has(`name="token"`).
			says("Run the tick of sync that was due at 00:01 again?", "done a second time")
		p.post("sync", "do=rerun&at="+firstTick).is(409)
		p.post("sync", "do=rerun&token=x&at="+firstTick).is(400)
		act(f, p.page, form)
		f.until("00:03:00")
		p.post("sync", form).is(409).says("another run", "00:02:00", "web-1")
		get(f, p.page, "/?job=sync&"+form).says("cannot be rerun").lacks(`method="post"`)
		if got := runs.Load(); got != 2 {
			f.Errorf("got %d runs, want 2", got)
		}
	})
}

func TestRunAgainNeedsBothPermissionsAndNamesTheMissingOne(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := twoReplicas(f, takes(0, nil))
		f.until("00:01:10")
		form := againForm(f, controls(a))
		for _, denied := range []string{"run", "rerun"} {
			page := status.Page(a.Scheduler, status.WithControls(
				func(_ *http.Request, action, _ string) bool { return action != denied }))
			get(f, page, "/?job=sync").lacks("Run again")
			post(f, page, form).is(403).says("you may not " + denied + " this job")
		}
	})
}

func TestASecondSuccessEndsNoLaterFailure(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := twoReplicas(f, func(_ context.Context, tick schedule.Tick) error {
			if tick.At.Minute() == 1 {
				return nil
			}
			return errors.New("broken")
		})
		f.until("00:02:10")
		page, metrics := controls(a), status.Metrics(a.Scheduler)
		act(f, page, againForm(f, page))
		f.until("00:02:30")
		get(f, page, "/?job=sync").says("It failed at 00:02", "attempt 2")
		values := valuesBySeries(get(f, metrics, "/").has(sample("failures", "sync", 1)))
		const series = `quorumlock_job_last_%s_time_seconds{quorumlock_job_name="sync"}`
		success, failure := values[fmt.Sprintf(series, "success")], values[fmt.Sprintf(series, "failure")]
		if success == 0 || success >= failure { // the alert rules would then ignore the failure
			f.Errorf("got the last success at %f, want it before the failure at %f", success, failure)
		}
	})
}

func TestAFailedSecondRunCountsUntilItsRerunSucceeds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := twoReplicas(f, func(_ context.Context, tick schedule.Tick) error {
			if tick.Attempt == 2 || tick.At.Minute() == 3 {
				return errors.New("broken")
			}
			return nil
		})
		f.until("00:02:10")
		page, metrics := controls(a), status.Metrics(a.Scheduler)
		act(f, page, againForm(f, page))
		f.until("00:03:10")
		get(f, metrics, "/").has(sample("failures", "sync", 2))
		act(f, page, "do=rerun&at="+firstTick)
		f.until("00:03:30")
		get(f, metrics, "/").has(sample("failures", "sync", 0))
	})
}

func TestThePageOffersNoRerunOfAManualRun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a, _ := twoReplicas(f, takes(0, errors.New("broken")))
		f.until("00:00:30")
		page := controls(a)
		act(f, page, "do=run")
		f.until("00:00:50")
		get(f, page, "/?job=sync").says("broken").lacks("do=rerun")
		post(f, page, "do=rerun&at=2000-01-01T00:00:30.001Z").is(409).says("use Run now")
	})
}

func TestThePageOffersNoRerunOfAFormerSchedulesTick(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		p.add("sync", "1 0 * * *", takes(0, nil))
		p.Start()
		f.until("00:02:00")
		form := againForm(f, p.page)
		must(f, p.Shutdown())
		p.newScheduler()
		p.add("sync", "30 0 * * *", takes(0, nil))
		p.Start()
		f.until("00:04:00")
		get(f, p.page, "/?job=sync").lacks("do=rerun")
		get(f, p.page, "/?job=sync&"+form).says("no longer has the tick").lacks(`method="post"`)
		p.post("sync", form).is(409).says("no longer has the tick")
	})
}

func TestThePageOffersNoRunOfARetiredOneTimeJob(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		at, err := time.Parse(time.RFC3339, firstTick)
		must(f, err)
		_, err = p.NewJob(gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(at)),
			gocron.NewTask(func() {}), gocron.WithName("sync"))
		must(f, err)
		p.Start()
		f.until("00:02:00")
		form := againForm(f, p.page)
		f.until("01:05:00")
		get(f, p.page, "/?job=sync").lacks("do=rerun")
		get(f, p.page, "/?job=sync&"+form).says("schedule has ended").lacks(`method="post"`)
	})
}

func TestACommittedTickDoesNotRunAgainEvenIfTheJobHasLostItsOption(t *testing.T) {
	inBubble(t, func(f *fixture) {
		old := f.replica("old", schedule.WithCheckpoints(checkpointtest.New()))
		old.add("sync", "1 0 * * *", takes(0, nil), schedule.WithExactlyOnce())
		old.Start()
		f.until("00:02:00")
		wantRefusal := func(p *replica) {
			get(f, controls(p), "/?job=sync").says("Succeeded").lacks("do=rerun")
			history, err := schedule.ReadHistory(f.Context(), p.client, "sync")
			must(f, err)
			_, err = schedule.RunAgain(f.Context(), p.client, history.Ticks[0].Tick)
			if !errors.Is(err, schedule.ErrTickTaken) || !strings.Contains(err.Error(), "exactly once") {
				f.Errorf("got %v, want ErrTickTaken for a tick that runs exactly once", err)
			}
		}
		wantRefusal(old)
		old.stop()
		plain := f.replica("new")
		plain.add("sync", "1 0 * * *", takes(0, nil))
		plain.Start()
		f.until("00:04:00")
		wantRefusal(plain)
	})
}
