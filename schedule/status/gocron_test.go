package status_test

import (
	"context"
	"math"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A program is a replica on Locker.NewScheduler, with its handlers.
type program struct {
	gocron.Scheduler
	t                     testing.TB
	locker                *schedule.Locker
	page, metrics, health http.Handler
}

// program returns a program that is not started yet. Its handlers are older than its scheduler.
func (f *fixture) program(name string, opts ...gocron.SchedulerOption) *program {
	locker, err := schedule.NewLocker(f.connect(name).client)
	must(f, err)
	h := status.ForLocker(locker)
	p := &program{t: f.T, locker: locker, metrics: h.Metrics(), health: h.Health(),
		page: h.Page(status.WithControls(func(*http.Request, string, string) bool { return true }))}
	p.newScheduler(opts...)
	return p
}

func (p *program) newScheduler(opts ...gocron.SchedulerOption) {
	s, err := p.locker.NewScheduler(append(opts, gocron.WithLocation(time.UTC))...)
	must(p.t, err)
	p.t.Cleanup(func() { _ = s.Shutdown() }) // the test may have shut it down
	p.Scheduler = s
}

func (p *program) add(name, crontab string, run task, opts ...gocron.JobOption) {
	p.t.Helper()
	_, err := p.NewJob(gocron.CronJob(crontab, false), gocron.NewTask(func(ctx context.Context) error {
		tick, _ := schedule.TickFromContext(ctx)
		return run(ctx, tick)
	}), append(opts, gocron.WithName(name))...)
	must(p.t, err)
}

func (p *program) post(job, form string) result {
	return send(p.t, p.page, http.MethodPost, "/?job="+job, form, "Accept", "text/html")
}

func untilCanceled(ctx context.Context, _ schedule.Tick) error {
	<-ctx.Done()
	return ctx.Err()
}

// The alert rules are tested on the series of a Scheduler, so equal series raise the same alerts.
func TestAGocronProgramHasTheSeriesOfAScheduler(t *testing.T) {
	inBubble(t, func(f *fixture) {
		other := newFixture(f.T)
		s, p := other.replica("web-1"), f.program("web-1")
		for name, run := range map[string]task{"works": takes(time.Second, nil), "paused": takes(0, nil),
			"fails": takes(time.Second, errTimeout), "hangs": untilCanceled} {
			s.add(name, minutely, run)
			p.add(name, minutely, run)
		}
		s.add("nightly", nightly, untilCanceled)
		p.add("nightly", nightly, untilCanceled)
		s.Start()
		p.Start()
		compareAt := func(clock string) result {
			f.until(clock)
			got := get(f, p.metrics, "/")
			wantSameSeries(f, clock, got, get(f, status.Metrics(s.Scheduler), "/"))
			return got
		}
		compareAt("00:00:30").has(`quorumlock_job_next_time_seconds{quorumlock_job_name="nightly"}`)
		must(f, schedule.Pause(f.Context(), s.client, "paused", ""))
		p.post("paused", "do=pause").is(http.StatusSeeOther)
		compareAt("00:05:40").has(`quorumlock_job_failures{quorumlock_job_name="fails"} 5`,
			`quorumlock_job_ticks_behind{quorumlock_job_name="hangs"} 4`,
			`quorumlock_job_paused{quorumlock_job_name="paused"} 1`)
	})
}

// wantSameSeries compares two scrapes. Times may differ by a millisecond, because each replica
// estimates the nodes' clock.
func wantSameSeries(t testing.TB, when string, got, want result) {
	t.Helper()
	ours, theirs := valuesBySeries(got), valuesBySeries(want)
	for name, value := range theirs {
		if own, ok := ours[name]; !ok || math.Abs(own-value) > 0.002 {
			t.Errorf("%s: %s: got %v (present: %v), want %v", when, name, own, ok, value)
		}
	}
	if len(ours) != len(theirs) {
		t.Errorf("%s: got %v, want %v", when, ours, theirs)
	}
}

func valuesBySeries(scrape result) map[string]float64 {
	values := make(map[string]float64)
	for line := range strings.Lines(scrape.Body.String()) {
		if name, text, _ := strings.Cut(strings.TrimSpace(line), " "); name != "#" {
			value, err := strconv.ParseFloat(text, 64)
			must(scrape.t, err)
			values[name] = value
		}
	}
	return values
}

func TestTheHandlersOfALockerFollowItsSchedulers(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		p.add("report", nightly, takes(0, nil))
		get(f, p.health, "/").is(503).says("not started")
		p.Start()
		f.until("00:00:10")
		get(f, p.health, "/").is(200).says("ok: 3 of 3 nodes vote")
		get(f, p.page, "/?job=report").says("Next: 03:00")

		must(f, p.StopJobs())
		f.until("00:00:20")
		get(f, p.health, "/").is(200)
		get(f, p.page, "/?job=report").says("None here, the job is stopped")
		get(f, p.page, "/").says("1 job is stopped on this replica").lacks("has ended")

		must(f, p.Shutdown())
		get(f, p.health, "/").is(503).says("shut down")
		p.newScheduler()
		p.add("invoices", nightly, takes(0, nil))
		p.Start()
		f.until("00:00:30")
		get(f, p.health, "/").is(200)
		get(f, p.page, "/?job=invoices").says("Next: 03:00")
		get(f, p.metrics, "/").has(`"invoices"`).lacks(`"report"`)
	})
}

func TestAnInterruptedRunOfAGocronProgramIsAFailureUntilItsRerun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const failures = `quorumlock_job_failures{quorumlock_job_name="import"} `
		old, p := f.program("web-1"), f.program("web-2")
		old.add("import", "1 0 * * *", untilCanceled)
		p.add("import", "1 0 * * *", takes(time.Second, nil))
		old.Start()
		f.until("00:01:10")
		must(f, old.Shutdown())
		p.Start()
		f.until("00:02:00")
		get(f, p.page, "/").says("import was interrupted in its run of 00:01 on web-1", "interrupted")
		get(f, p.metrics, "/").has(failures + "1")
		p.post("import", "do=rerun&at=2000-01-01T00:01:00Z").is(http.StatusSeeOther)
		f.until("00:02:30")
		get(f, p.metrics, "/").has(failures + "0")
	})
}

func TestThePageShowsTheOptionsOfAGocronJob(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		p.add("plain", nightly, takes(0, nil), gocron.WithTags("billing"))
		p.add("repeats", nightly, takes(0, nil), schedule.RepeatUnfinished(true))
		p.add("waits", nightly, takes(0, nil), gocron.WithSingletonMode(gocron.LimitModeWait))
		p.Start()
		f.until("00:00:10")
		get(f, p.page, "/?job=plain").says("late by30 s", "the tick is skipped", "is not retried",
			"are not caught up", "Run now", "billing")
		get(f, p.page, "/?job=repeats").says("up to 5 attempts", "are caught up, at most 1")
		get(f, p.page, "/?job=waits").says("late by1 h", "the tick waits for it")
	})
}

func TestThePageRefusesWhatAGocronJobCannotDo(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		p.add("limited", minutely, takes(0, errTimeout), gocron.WithLimitedRuns(5))
		p.add("hangs", minutely, untilCanceled)
		for _, minute := range []int{1, 30} {
			at := gocron.OneTimeJobStartDateTime(time.Date(2000, 1, 1, 0, minute, 0, 0, time.UTC))
			_, err := p.NewJob(gocron.OneTimeJob(at), gocron.NewTask(time.Sleep, 20*time.Second),
				gocron.WithName("reminder"))
			must(f, err)
		}
		p.Start()
		f.until("00:01:10")
		for _, c := range []struct{ job, form, why string }{
			{"limited", "do=run", "remove gocron.WithLimitedRuns"},
			{"limited", "do=rerun&at=2000-01-01T00:01:00Z", "remove gocron.WithLimitedRuns"},
			{"reminder", "do=run", "give each its own with gocron.WithName"},
			{"reminder", "do=cancel", "restart the replica that runs it"},
		} {
			get(f, p.page, "/?job="+c.job+"&"+c.form).is(http.StatusConflict).says(c.why)
			p.post(c.job, c.form).is(http.StatusConflict).says("Nothing was changed", c.why)
		}
		get(f, p.page, "/?ticks=failed&from=2000-01-01T00:01:00Z&to=2000-01-01T00:01:00Z&do=rerun").
			says("1 tick is left out: a job with limited runs")
		p.post("hangs", "do=skip&at=2000-01-01T00:01:00Z").is(400).says("owes no ticks")
		p.post("hangs", "do=cancel").is(http.StatusSeeOther)
		f.until("00:01:30")
		get(f, p.page, "/?job=hangs").says("run canceled")
	})
}

func TestThePageShowsATickThatNoReplicaHasStartedWithinALongGrace(t *testing.T) {
	inBubble(t, func(f *fixture) {
		start := func(name string) *program {
			p := f.program(name, gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
			p.add("bill", "2 0 * * *", takes(0, nil))
			p.Start()
			return p
		}
		old := start("web-1")
		f.until("00:01:00")
		must(f, old.Shutdown())
		f.until("00:03:00")
		p := start("web-2")
		f.until("00:03:10")
		get(f, p.page, "/").says("has not started its tick of 00:02").lacks("on time")
		p.post("bill", "do=run").is(http.StatusSeeOther)
		f.until("00:04:00")
		get(f, p.page, "/").lacks("has not started")
	})
}

func TestALateStartIsQueuedOnlyUntilADeployDropsIt(t *testing.T) {
	inBubble(t, func(f *fixture) {
		start := func(name string) *program {
			p := f.program(name, gocron.WithLimitConcurrentJobs(1, gocron.LimitModeWait))
			p.add("bill", "2 0 * * *", untilCanceled)
			p.add("mail", "2 0 * * *", untilCanceled)
			p.Start()
			return p
		}
		p := start("web-1")
		f.until("00:01:50")
		must(f, p.Shutdown())
		f.until("00:02:01")
		p = start("web-2")
		f.until("00:02:20")
		get(f, p.page, "/").says("waits for a free slot").lacks("has not started")
		f.until("00:02:40")
		must(f, p.Shutdown())
		p = start("web-3")
		f.until("00:04:00")
		get(f, p.page, "/").says("has not started its tick of 00:02").lacks("Queued for")
	})
}

func TestSmallerIncidentsDoNotHideAnOutage(t *testing.T) {
	t.Parallel()
	for frequent, newest := range map[int]string{1: "1 tick at 00:34", 3: "3 ticks at 00:34"} {
		t.Run(newest, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				f.nodes = f.nodes[:1]
				p := f.program("web-1")
				for i := range 4 {
					crontab := "1 0 * * *"
					if i < frequent {
						crontab = "1,3,12,14,23,25,34,36 0 * * *"
					}
					p.add("job-"+strconv.Itoa(i), crontab, takes(0, nil))
				}
				p.Start()
				for _, stop := range []string{"00:00:50", "00:11:50", "00:22:50", "00:33:50"} {
					f.until(stop)
					must(f, p.StopJobs())
					time.Sleep(time.Minute)
					p.Start()
				}
				f.until("00:37:00")
				get(f, p.page, "/").says("4 jobs missed 4 ticks", newest)
			})
		})
	}
}

func TestThePageCancelsTheRepeatsOfATaskWithoutAContext(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.program("web-1")
		_, err := p.NewJob(gocron.CronJob(minutely, false),
			gocron.NewTask(func() { <-f.Context().Done() }), gocron.WithName("hangs"),
			schedule.RepeatUnfinished(true))
		must(f, err)
		p.Start()
		f.until("00:01:10")
		p.post("hangs", "do=cancel").is(http.StatusSeeOther)
	})
}
