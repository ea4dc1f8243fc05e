package status_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const missedTicks = "/?ticks=missed&from=2000-01-01T00:02:00Z&to=2000-01-01T00:03:00Z"

// An outage is two replicas whose ten rows have missed two ticks each, because the source failed.
// A run takes 5 s, and fails for row-0.
type outage struct {
	a, b *replica
	down atomic.Bool

	mu           sync.Mutex
	runs         map[string]string // by job: the minutes of its ticks, in the order of their runs
	active, peak int
}

func (f *fixture) sourceOutage(opts ...schedule.Option) *outage {
	o := &outage{runs: make(map[string]string)}
	var rows []schedule.Job
	for i := range 10 {
		r := row(fmt.Sprint("row-", i), "2,3 0 * * *", o.run)
		r.Options = []schedule.JobOption{schedule.WithGrace(20 * time.Second)}
		rows = append(rows, r)
	}
	opts = append(opts, withRows(&o.down, rows...))
	o.a, o.b = f.replica("web-1", opts...), f.replica("web-2", opts...)
	o.a.Start()
	o.b.Start()
	f.until("00:01:50")
	o.down.Store(true)
	f.until("00:03:50")
	o.down.Store(false)
	f.until("00:07:00")
	return o
}

func (o *outage) run(_ context.Context, t schedule.Tick) error {
	o.mu.Lock()
	o.runs[t.Job] += fmt.Sprint(t.At.Minute())
	o.active++
	o.peak = max(o.peak, o.active)
	o.mu.Unlock()
	time.Sleep(5 * time.Second)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.active--; t.Job == "row-0" {
		return errors.New("secret " + markup)
	}
	return nil
}

// wantRuns checks that only the first rows have run, and that each ran the ticks of these minutes.
func (o *outage) wantRuns(f *fixture, rows int, minutes string, maxAtOnce int) {
	f.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range rows {
		if o.runs[fmt.Sprint("row-", i)] != minutes || len(o.runs) != rows || o.peak > maxAtOnce {
			f.Fatalf("got %v and %d at once, want %d rows with %s", o.runs, o.peak, rows, minutes)
		}
	}
}

func (p *replica) controls() http.Handler {
	return status.Page(p.Scheduler, status.WithControls(permitAll))
}

func TestAnOutageOfTheSourceIsOneIncidentOnEveryReplica(t *testing.T) {
	for name, opts := range map[string][]schedule.Option{"plain": nil,
		"slots": {schedule.WithConcurrency(2)}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				for _, r := range []*replica{f.sourceOutage(opts...).a, f.replica("started-later")} {
					get(f, r.controls(), "/").lacks("in any of", "quorum").says("10 of 10 jobs",
						"10 jobs missed 20 ticks from 00:02 to 00:03. The source of jobs could not be read.").
						has(`href="?ticks=missed&amp;from=2000-01-01T00%3A02%3A00Z&amp;to=`)
				}
			})
		})
	}
}

func TestAnIncidentNamesOnlyAKnownCause(t *testing.T) {
	for cause, fault := range map[string]func(*fixture, *replica){
		"No slot became free":       func(*fixture, *replica) {},
		"Redis was unavailable":     func(f *fixture, _ *replica) { f.freeze(2) },
		"The cause is not recorded": func(_ *fixture, r *replica) { r.stop() },
	} {
		t.Run(cause, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				start := func(name string) *replica {
					var opts []schedule.Option
					if cause == "No slot became free" {
						opts = append(opts, schedule.WithConcurrency(1))
					}
					r := f.replica(name, opts...)
					for i := range 4 {
						r.add(fmt.Sprint("job-", i), "2 0 * * *", takes(time.Minute, nil),
							schedule.WithGrace(20*time.Second))
					}
					r.Start()
					return r
				}
				a := start("web-1")
				f.until("00:01:50")
				fault(f, a)
				f.until("00:02:50")
				f.freeze(0)
				f.until("00:06:00")
				b := start("web-2")
				f.until("00:09:00")
				get(f, b.controls(), "/").says("ticks at 00:02. " + cause).lacks("missed its tick")
			})
		})
	}
}

func TestOneActionRerunsThePermittedTicksAFewAtATime(t *testing.T) {
	inBubble(t, func(f *fixture) {
		o := f.sourceOutage()
		page := status.Page(o.a.Scheduler, status.WithControls(
			func(_ *http.Request, action, job string) bool { return action == "rerun" && job != "row-9" }))
		get(f, page, missedTicks+"&do=rerun").says("Rerun 18 ticks?", "2 ticks are left out")
		for range 2 {
			send(f, page, "POST", missedTicks, "do=rerun").is(303)
		}
		must(f, schedule.Pause(f.Context(), o.a.client, "row-8", ""))
		f.until("00:08:30")
		o.wantRuns(f, 8, "23", 4)
		get(f, page, missedTicks).lacks(markup).says("secret", "You may not rerun this job",
			"Reruns: 2 failed, 2 could not start, 2 not rerun, 14 succeeded")
		get(f, status.Page(o.b.Scheduler, status.WithoutErrors()), missedTicks).
			says("2 failed, 4 not rerun, 14 succeeded").lacks("secret", "do=rerun")
	})
}

func TestTwoOperatorsRerunEachTickOnce(t *testing.T) {
	inBubble(t, func(f *fixture) {
		o := f.sourceOutage()
		send(f, o.a.controls(), "POST", missedTicks, "do=rerun").is(303)
		f.until("00:07:02")
		send(f, o.b.controls(), "POST", missedTicks, "do=rerun").is(303)
		f.until("00:09:00")
		o.wantRuns(f, 10, "23", 8)
	})
}

func TestRerunsCanBeRefusedAndStopped(t *testing.T) {
	inBubble(t, func(f *fixture) {
		o := f.sourceOutage()
		page, runOnly := o.a.controls(), status.Page(o.a.Scheduler, onlyRuns())
		send(f, status.Page(o.a.Scheduler), "POST", missedTicks, "do=rerun").is(405)
		send(f, runOnly, "POST", missedTicks, "do=rerun").is(403)
		send(f, page, "POST", missedTicks, "do=rerun", "Sec-Fetch-Site", "cross-site").is(403)
		send(f, page, "POST", missedTicks, "do=pause").is(400)
		send(f, page, "POST", "/?ticks=missed", "do=rerun").is(400).says("from, to")
		send(f, page, "POST", missedTicks, "do=stop").is(409)
		send(f, page, "POST", missedTicks, "do=rerun").is(303)
		f.until("00:07:03")
		send(f, runOnly, "POST", missedTicks, "do=stop").is(403)
		get(f, page, missedTicks).says("4 unfinished", "Start no more reruns")
		send(f, page, "POST", missedTicks, "do=stop").is(303)
		f.until("00:08:00")
		o.wantRuns(f, 4, "2", 4)
		get(f, page, missedTicks).says("Rerun 16 ticks")
	})
}

func TestTicksThatTheNodesLostAreMarkedAndOfferNoRerun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		page := f.sourceOutage().a.controls()
		get(f, page, "/?job=row-1").has("do=rerun")
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		f.until("00:10:00")
		get(f, page, "/").says("10 jobs had ticks that did not succeed", "record gone").
			lacks("See the ticks", "in any of")
		get(f, page, "/?job=row-1").says("no longer has this record", "Run now").lacks("do=rerun")
		get(f, page, "/?job=row-1&do=rerun&at=2000-01-01T00:02:00Z").lacks("<form")
		get(f, page, missedTicks).lacks("do=rerun")
	})
}

func TestTicksThatWereDueDuringDataLossAreRerunTogether(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		for i := range 3 {
			a.add(fmt.Sprint("job-", i), "2 0 * * *", takes(0, nil))
		}
		a.Start()
		f.until("00:01:50")
		f.freeze(3)
		f.until("00:02:40")
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		f.freeze(0)
		f.until("00:07:00")
		const lost = "/?ticks=lost&from=2000-01-01T00:02:00Z&to=2000-01-01T00:02:00Z"
		get(f, a.controls(), "/").says("3 jobs lost 3 ticks at 00:02. Redis restarted")
		get(f, a.controls(), lost+"&do=rerun").says("may have run fully or partly")
		send(f, a.controls(), "POST", lost, "do=rerun").is(303)
		f.until("00:07:30")
		get(f, a.controls(), lost).says("Reruns: 3 succeeded.")
	})
}

func TestAFailureThatOneNodeHasKeptCanBeRerun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", "1 0 * * *", takes(0, errTimeout))
		a.Start()
		f.until("00:02:00")
		f.nodes[0].RestartEmpty()
		f.nodes[1].RestartEmpty()
		f.until("00:05:00")
		get(f, a.controls(), "/?job=sync").has("do=rerun").lacks("lost this record")
		send(f, a.controls(), "POST", "/?job=sync", "do=rerun&at=2000-01-01T00:01:00Z").is(303)
	})
}

func TestAnIncidentAcceptsTheSpellingsOfTheCommand(t *testing.T) {
	inBubble(t, func(f *fixture) {
		page := f.sourceOutage().a.controls()
		for _, query := range []string{"ticks=MISSED&from=2000-01-01&to=2000-01-01",
			"ticks=missed&from=1d&to=00:03"} {
			get(f, page, "/?"+query).says("10 jobs missed 20 ticks")
		}
	})
}

func TestTheResumeDialogSaysWhichPausedTicksCanBeRerun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.replica("web-1")
		p.add("report", "@every 10s", takes(0, nil))
		p.Start()
		f.until("00:05:05")
		send(f, p.controls(), "POST", "/?job=report", "do=pause").is(303)
		f.until("00:06:05")
		get(f, p.controls(), "/?job=report&do=resume").says("while the history has them").
			lacks("cannot be rerun")
		f.until("00:15:05")
		get(f, p.controls(), "/?job=report&do=resume").
			says("complete only since 00:1", "Earlier paused ticks cannot be rerun")
	})
}

func TestAnIncidentSaysIfLaterFailuresHaveDisplacedItsCount(t *testing.T) {
	inBubble(t, func(f *fixture) {
		p := f.replica("web-1")
		p.add("report", "*/5 * * * *", func(_ context.Context, t schedule.Tick) error {
			if t.At.Minute()%15 == 0 {
				return errors.New("no route")
			}
			return nil
		}, schedule.WithHistory(8))
		p.Start()
		f.until("05:00:05")
		const ticks = "/?ticks=failed&from=2000-01-01T00:10:00Z&to=2000-01-01T00:20:00Z"
		for _, address := range []string{ticks, ticks + "&do=rerun"} {
			// The time depends on when each node has last pruned.
			get(f, p.controls(), address).says("The history of report is complete only since")
		}
		get(f, p.controls(), "/?ticks=failed&from=2000-01-01T02:40:00Z&to=2000-01-01T05:01:00Z").
			says("1 job failed in 10 ticks").lacks("complete only since")
	})
}
