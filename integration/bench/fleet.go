package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// A fleetCase is many replicas in this process with the same periodic jobs.
type fleetCase struct {
	replicas, jobs int
	period         time.Duration // whole seconds; divides a minute
	spread         bool          // jobs are due at all seconds of the period, and not at one
	dead           bool          // a replica dies just before each period
	source         bool          // the jobs come from a Source
}

// fleetPeriods is the number of measured periods. In the first, replicas may know no peers yet.
const fleetPeriods = 2

// fleetRunTime is the duration of each run.
const fleetRunTime = 100 * time.Millisecond

// fleetSource returns the option for jobs from a Source. Only fleet_source.go sets it, so that the
// other files also compile with releases that have no Source.
var fleetSource func(f fleetCase, start time.Time, task fleetTask) schedule.Option

type fleetTask = func(context.Context, schedule.Tick) error

// A fleetResult is the outcome of one period.
type fleetResult struct {
	runSummary
	traffic
}

// fleet is the suite of that name.
func fleet(ctx context.Context, r *run) (report.Table, error) {
	f := fleetCase{replicas: cmp.Or(r.replicas, 50), jobs: cmp.Or(r.jobs, 1000),
		period: cmp.Or(r.duration, time.Minute), spread: r.spread, dead: r.dead, source: r.source}
	if f.period%time.Second != 0 || time.Minute%f.period != 0 {
		return report.Table{}, errors.New("-for must be whole seconds that divide a minute")
	}
	if f.dead && f.replicas <= fleetPeriods {
		return report.Table{}, fmt.Errorf("-dead needs more than %d replicas", fleetPeriods)
	}
	results, err := f.measure(ctx, r.nodes.Addrs(), r.progress)
	for _, period := range results {
		err = errors.Join(err, checkRepeats(period.repeated))
	}
	return f.table(results), err
}

func (f fleetCase) measure(
	ctx context.Context, addrs []string, progress progressFunc,
) (results []fleetResult, err error) {
	// Replicas know each other's jobs after two syncs of the roster.
	lead := 22*time.Second + time.Duration(f.replicas*f.jobs)*400*time.Microsecond
	start := time.Now().Add(lead).Truncate(time.Second)
	var runs [fleetPeriods]*runTally
	for i := range runs {
		runs[i] = newRunTally(f.replicas, f.jobs)
	}
	var measured atomic.Pointer[time.Time] // the first scheduled time that counts
	var stopping sync.WaitGroup
	defer stopping.Wait()
	var clients []*redlock.Client
	for i := range f.replicas {
		task := func(_ context.Context, tick schedule.Tick) error {
			if from := measured.Load(); from != nil && !tick.At.Before(*from) {
				if period := int(tick.At.Sub(*from) / f.period); period < len(runs) {
					runs[period].add(i, tick)
				}
			}
			time.Sleep(fleetRunTime)
			return nil
		}
		var opts []schedule.Option
		if f.source {
			opts = append(opts, fleetSource(f, start, task))
		}
		scheduler, client, err := startScheduler(addrs, i, opts...)
		if err != nil {
			return nil, err
		}
		defer stopping.Go(func() { stopScheduler(ctx, scheduler, client) })
		clients = append(clients, client)
		for f.source && ctx.Err() == nil && len(scheduler.Jobs()) < f.jobs {
			sleep.Until(ctx, time.Now().Add(200*time.Millisecond))
		}
		for job := 0; job < f.jobs && !f.source; job++ {
			_, err := scheduler.Add(fleetJob(job), gocron.CronJob(f.crontab(start, job), true), task,
				schedule.WithStartAt(start))
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return nil, err
			}
		}
	}
	first := start
	for time.Until(first) < 2*time.Second { // adding the jobs took longer than expected
		first = first.Add(f.period)
	}
	measured.Store(&first)
	progress("the replicas are ready; measuring starts in %v", time.Until(first).Round(time.Second))
	from := first.Add(-time.Second / 2)
	for i := range runs {
		from := from.Add(time.Duration(i) * f.period)
		if f.dead { // without Shutdown, the replica stays on the roster
			sleep.Until(ctx, from)
			_ = clients[i].Close()
		}
		t, err := measureTraffic(ctx, addrs, from, f.period)
		if err != nil {
			return nil, err
		}
		results = append(results, fleetResult{traffic: t})
		progress("period %d of %d", i+1, fleetPeriods)
	}
	select { // the last jobs of a spread were due only half a second ago
	case <-runs[fleetPeriods-1].complete:
	case <-time.After(5 * time.Second):
	case <-ctx.Done():
	}
	for i, tally := range runs {
		results[i].runSummary = tally.summary()
	}
	return results, ctx.Err()
}

func fleetJob(job int) string { return fmt.Sprint("fleet/", job) }

// crontab returns the schedule of a job. Job 0 is due at first.
func (f fleetCase) crontab(first time.Time, job int) string {
	second, period := first.Second(), int(f.period/time.Second)
	if f.spread {
		second += job
	}
	return fmt.Sprintf("%d-59/%d * * * * *", second%period, period)
}

func (f fleetCase) table(results []fleetResult) report.Table {
	due := "all at the same second"
	if f.spread {
		due = "spread evenly over its seconds"
	}
	if f.source {
		due += ". They come from a Source in which one row changes every second"
	}
	if f.dead {
		due += ". A replica dies just before each period"
	}
	t := report.Table{
		Title: "A fleet",
		Method: fmt.Sprintf("%d replicas in one process have the same %d jobs, on %d nodes with"+
			" default options. The jobs are due once in each period of %.0f s, %s. A run takes %v."+
			" Each row covers a whole period, including health checks and scans for missed ticks.",
			f.replicas, f.jobs, defaultNodes, f.period.Seconds(), due, fleetRunTime),
		Columns: []report.Column{
			{Name: "period"},
			{Name: "p50", Help: "from the scheduled time to the start of the run."}, {Name: "p99"},
			{Name: "max"},
			{Name: "script calls/tick", Help: "from all replicas to all nodes. One call can carry" +
				" many ticks."},
			{Name: "messages/tick"},
			{Name: "busiest replica", Help: fmt.Sprintf("its share of the runs. An even share is"+
				" %.1f %%.", 100/float64(max(f.replicas, 1)))},
			{Name: "missed"}, {Name: "twice"},
			{Name: "CPU/tick of a replica", Help: "the mean. Here all replicas and nodes share" +
				" the machine's cores. In production each pays only its own part."},
			{Name: "CPU/tick of a node"},
		},
	}
	for i, p := range results {
		ticks, runs := float64(f.jobs), max(p.runs, 1)
		t.Add(fmt.Sprint(i+1), millis(p.p50), millis(p.p99), millis(p.longest),
			fixed(p.scriptCalls/ticks, 1), fixed(p.messages/ticks, 1),
			fixed(100*float64(p.maxRuns)/float64(runs), 1)+" %",
			fmt.Sprint(p.missing), fmt.Sprint(p.repeated),
			millis(p.cpuTime/time.Duration(f.jobs*f.replicas)),
			millis(p.serverCPU/time.Duration(f.jobs*defaultNodes)))
	}
	return t
}
