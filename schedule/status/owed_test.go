package status_test

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const skipFirstTick = "do=skip&at=2000-01-01T00:01:00Z"

func permitAll(*http.Request, string, string) bool { return true }

// blockedReplica returns a replica whose job "bill" owes three ticks, because the first one fails.
func (f *fixture) blockedReplica(store *checkpointtest.Store) *replica {
	r := f.replica("web-1", schedule.WithCheckpoints(store))
	r.add("bill", minutely, func(_ context.Context, t schedule.Tick) error {
		if t.At.Minute() == 1 {
			return errors.New("no <price>")
		}
		return nil
	}, schedule.WithExactlyOnce())
	r.add("plain", nightly, takes(0, nil))
	r.Start()
	f.until("00:03:10")
	return r
}

func TestOwedTicksAreShownWithTheirError(t *testing.T) {
	inBubble(t, func(f *fixture) {
		store := checkpointtest.New()
		s := f.blockedReplica(store).Scheduler
		get(f, status.Page(s), "/").says("owes 3 ticks, since 00:01", "no <price>")
		get(f, status.Metrics(s), "/").has(`job_owed_ticks{quorumlock_job_name="bill"} 3`,
			`job_owed_time_seconds{quorumlock_job_name="bill"} 946684860`,
			`job_owed_error{error_type="run",quorumlock_job_name="bill"} 1`,
		).lacks(`job_owed_ticks{quorumlock_job_name="plain"}`)
		store.Fail(errors.New("wrong password"))
		f.until("00:03:50")
		get(f, status.Page(s), "/?job=bill").says("wrong password", "commits exactly once")
		get(f, status.Metrics(s), "/").has(`error_type="database"`)
		quiet := status.Page(s, status.WithoutErrors(), status.WithControls(permitAll))
		get(f, quiet, "/?job=bill").says("owes 3 ticks").lacks("password", "price")
		send(f, quiet, http.MethodPost, "/?job=bill", skipFirstTick).is(503).lacks("password")
	})
}

func TestAReplicaWithoutItsCheckpointsClaimsNothing(t *testing.T) {
	inBubble(t, func(f *fixture) {
		store := checkpointtest.New()
		start := func() *schedule.Scheduler {
			r := f.replica("web-1", schedule.WithCheckpoints(store))
			r.add("bill", "*/10 * * * *", takes(0, nil), schedule.WithExactlyOnce())
			r.Start()
			return r.Scheduler
		}
		start()
		f.until("00:01:00")
		store.Fail(errors.New("connection refused"))
		early := start()
		f.until("00:02:00")
		get(f, status.Page(early), "/").says("Owed ticks are not known").lacks("on time")
		get(f, status.Metrics(early), "/").lacks("job_owed_ticks{")
		f.until("00:15:00")
		late := start()
		f.until("00:21:00")
		get(f, status.Page(late), "/").says("2 ticks, since 00:10")
		get(f, status.Metrics(late), "/").has(`job_owed_ticks{quorumlock_job_name="bill"} 2`)
		store.Fail(nil)
		f.until("00:23:00")
		get(f, status.Metrics(late), "/").has(`job_owed_ticks{quorumlock_job_name="bill"} 0`)
	})
}

func TestSkipNeedsControlsAndAConfirmation(t *testing.T) {
	inBubble(t, func(f *fixture) {
		s := f.blockedReplica(checkpointtest.New()).Scheduler
		others := func(_ *http.Request, action, _ string) bool { return action != "skip" }
		for _, o := range []status.PageOption{
			onlyRuns(), status.WithControls(others),
		} {
			get(f, status.Page(s, o), "/?job=bill").lacks("do=skip")
			send(f, status.Page(s, o), http.MethodPost, "/?job=bill", skipFirstTick).is(403)
		}
		page := status.Page(s, status.WithControls(permitAll))
		send(f, page, http.MethodPost, "/?job=plain", skipFirstTick).is(400)
		send(f, page, http.MethodPost, "/?job=bill", "do=skip").is(400)
		get(f, page, "/?job=bill&do=pause").says("only delays").lacks("not caught up")
		get(f, page, "/?job=bill&"+skipFirstTick).says("Give up the tick of bill", "never done")
		get(f, page, "/?job=bill").says("Give up oldest tick", "owes 3 ticks")
		done := send(f, page, http.MethodPost, "/?job=bill", skipFirstTick).is(303)
		f.until("00:03:20")
		get(f, page, "/"+done.Header().Get("Location")).says("is owed any more").lacks("owes")
		get(f, status.Metrics(s), "/").has(`job_owed_ticks{quorumlock_job_name="bill"} 0`)
	})
}

func TestAnOutageOfTheDatabaseShowsItsErrorOnce(t *testing.T) {
	inBubble(t, func(f *fixture) {
		var down atomic.Bool
		var rows []schedule.Job
		for i := range 12 {
			r := row(fmt.Sprint("row-", i), "1 0 * * *", takes(0, nil))
			if i < 8 {
				r.Options = []schedule.JobOption{schedule.WithExactlyOnce()}
			}
			rows = append(rows, r)
		}
		store, refused := checkpointtest.New(), errors.New("dial: connection refused")
		source := func(context.Context, ...string) ([]schedule.Job, error) {
			if down.Load() {
				return nil, refused
			}
			return rows, nil
		}
		var missed atomic.Value
		r := f.replica("web-1", schedule.WithCheckpoints(store), schedule.WithSource(source, time.Minute),
			schedule.WithObserver(&schedule.Observer{
				Missed: func(e schedule.TickEvent) { missed.Store(e.Err.Error()) }}))
		r.add("bill", "1 0 * * *", takes(0, nil), schedule.WithExactlyOnce())
		r.Start()
		f.until("00:00:30")
		down.Store(true)
		store.Fail(refused)
		f.until("00:02:00")
		page := get(f, status.Page(r.Scheduler), "/").says("4 jobs came due and did not start",
			"9 exactly-once jobs owe 9 ticks, since 00:01", "Owes 1 tick", "Not started")
		if n := strings.Count(page.Body.String(), refused.Error()); n != 1 {
			f.Errorf("the page has the error %d times, want once", n)
		}
		f.until("00:20:00")
		down.Store(false)
		f.until("00:23:00")
		if got := fmt.Sprint(missed.Load()); !strings.Contains(got, "source of jobs could not be read") {
			f.Errorf("got the report %q, want its cause", got)
		}
	})
}

func TestCheckpointsInTheFutureShareOneWarning(t *testing.T) {
	inBubble(t, func(f *fixture) {
		store, future := checkpointtest.New(), time.Now().Add(48*time.Hour)
		c := schedule.Checkpoint{Done: future, Next: future.Add(time.Minute)}
		_, err := store.Load(f.Context(), map[string]schedule.Checkpoint{"a": c, "b": c})
		must(f, err)
		r := f.replica("web-1", schedule.WithCheckpoints(store))
		r.add("a", minutely, takes(0, nil), schedule.WithExactlyOnce())
		r.add("b", minutely, takes(0, nil), schedule.WithExactlyOnce())
		r.Start()
		f.until("00:02:00")
		get(f, status.Page(r.Scheduler), "/").says("2 of 2 jobs need attention", "in the future",
			"2 jobs have unexpected checkpoints").lacks("has an unexpected")
		get(f, status.Page(r.Scheduler), "/?job=a").says("has an unexpected checkpoint")
	})
}

func TestGivingUpAllTicksEndsTheAlertsOfEveryReplicaAtOnce(t *testing.T) {
	inBubble(t, func(f *fixture) {
		store := checkpointtest.New()
		page := status.Page(f.blockedReplica(store).Scheduler, status.WithControls(permitAll))
		other := f.blockedReplica(store).Scheduler
		f.until("00:30:06")
		form := "do=skip&at=2000-01-01T00%3A30%3A06Z"
		get(f, page, "/?job=bill").has(html.EscapeString(form) + `">Give up all owed ticks`)
		send(f, page, http.MethodPost, "/?job=bill", form).is(303)
		get(f, status.Metrics(other), "/").has(`job_owed_ticks{quorumlock_job_name="bill"} 0`,
			`job_failures{quorumlock_job_name="bill"} 0`)
	})
}
