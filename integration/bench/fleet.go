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
	"github.com/quorumlock/quorumlock/schedule"
)

// A fleetCase is many replicas in this process with the same periodic jobs.
type fleetCase struct {
	replicas, jobs int
	period         time.Duration // whole seconds; divides a minute
	spread         bool          // jobs are due at all seconds of the period, and not at one
}

// fleetPeriods is the number of measured periods. In the first, replicas may know no peers yet.
const fleetPeriods = 2

// fleetRunTime is the duration of each run.
const fleetRunTime = 100 * time.Millisecond

// A fleetResult is the outcome of one period.
type fleetResult struct {
	runSummary
	traffic
}

// fleet is the suite of that name.
func fleet(ctx context.Context, r *run) (report.Table, error) {
	f := fleetCase{replicas: cmp.Or(r.replicas, 50), jobs: cmp.Or(r.jobs, 1000),
		period: cmp.Or(r.duration, time.Minute), spread: r.spread}
	if f.period%time.Second != 0 || time.Minute%f.period != 0 {
		return report.Table{}, errors.New("-for must be whole seconds that divide a minute")
	}
	results, err := f.measure(ctx, r.nodes.Addrs(), r.progress)
	return f.table(results), err
}

func (f fleetCase) measure(
	ctx context.Context, addrs []string, progress progressFunc,
) (results []fleetResult, err error) {
	lead := 3*time.Second + time.Duration(f.replicas*f.jobs)*700*time.Microsecond
	first := time.Now().Add(lead).Truncate(time.Second)
	var runs [fleetPeriods]*runTally
	for i := range runs {
		runs[i] = newRunTally(f.replicas, f.jobs)
	}
	var measured atomic.Pointer[time.Time] // the first scheduled time that counts
	var stopping sync.WaitGroup
	defer stopping.Wait()
	for i := range f.replicas {
		scheduler, stop, err := startScheduler(ctx, addrs, i)
		if err != nil {
			return nil, err
		}
		defer stopping.Go(stop)
		if err := f.addJobs(ctx, scheduler, first, func(tick schedule.Tick) {
			if from := measured.Load(); from != nil && !tick.At.Before(*from) {
				if period := int(tick.At.Sub(*from) / f.period); period < len(runs) {
					runs[period].add(i, tick)
				}
			}
		}); err != nil {
			return nil, err
		}
	}
	for time.Until(first) < 2*time.Second { // adding the jobs took longer than expected
		first = first.Add(f.period)
	}
	measured.Store(&first)
	progress("the replicas are ready; measuring starts in %v", time.Until(first).Round(time.Second))
	from := first.Add(-time.Second / 2)
	for i := range runs {
		t, err := measureTraffic(ctx, addrs, from.Add(time.Duration(i)*f.period), f.period)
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

// addJobs adds all jobs to one replica. Each run calls started.
func (f fleetCase) addJobs(
	ctx context.Context, s *schedule.Scheduler, first time.Time, started func(schedule.Tick),
) error {
	task := func(_ context.Context, tick schedule.Tick) error {
		started(tick)
		time.Sleep(fleetRunTime)
		return nil
	}
	for job := 0; job < f.jobs && ctx.Err() == nil; job++ {
		when := gocron.CronJob(f.crontab(first, job), true)
		_, err := s.Add(fmt.Sprint("fleet/", job), when, task, schedule.WithStartAt(first))
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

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
	t := report.Table{
		Title: "A fleet",
		Method: fmt.Sprintf("%d replicas in one process have the same %d jobs, on %d nodes with"+
			" default options. The jobs are due once in each period of %.0f s, %s. A run takes %v."+
			" Each row covers a whole period, including health checks and scans for missed ticks.",
			f.replicas, f.jobs, defaultNodes, f.period.Seconds(), due, fleetRunTime),
		Columns: []report.Column{
			{Name: "period"},
			{Name: "p50", Help: "from the scheduled time to the start of the run."}, {Name: "p99"},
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
		t.Add(fmt.Sprint(i+1), millis(p.p50), millis(p.p99), fixed(p.scriptCalls/ticks, 1),
			fixed(p.messages/ticks, 1), fixed(100*float64(p.maxRuns)/float64(runs), 1)+" %",
			fmt.Sprint(p.missing), fmt.Sprint(p.repeated),
			millis(p.cpuTime/time.Duration(f.jobs*f.replicas)),
			millis(p.serverCPU/time.Duration(f.jobs*defaultNodes)))
	}
	return t
}
