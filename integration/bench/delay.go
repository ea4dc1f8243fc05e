package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	delayReplicas  = 3
	delayRoundTrip = time.Millisecond
	// delayWork is how long a run takes. A plain locker releases its lock when the run ends, so
	// with empty jobs it would repeat each tick for which a replica asks a moment later.
	delayWork = 100 * time.Millisecond
)

var delayColumns = []report.Column{
	{Name: "case", Text: true}, {Name: "hook", Text: true},
	{Name: "ticks", Help: "of all jobs together."},
	{Name: "median", Help: "from the scheduled time to the start of the tick's first run."},
	{Name: "p99", Help: "with fewer than 100 ticks, this is the worst."},
	{Name: "relative", Help: "redsync's median divided by this. Above 1, the hook is faster."},
	{Name: "lost", Help: "ticks that did not start before the job's next tick."},
	{Name: "repeated", Help: "runs after the first of a tick."},
}

// A delayCase is a service with a few jobs, which runs once under each hook.
type delayCase struct {
	label    string
	jobs     int
	nodes    redisproc.Nodes
	ticks    int // of each job
	interval time.Duration
}

// startDelays is the suite "delay". It fails unless quorumlock starts each tick once. It measures
// the other rows first.
func startDelays(ctx context.Context, r *run) (t report.Table, failed error) {
	hooks := slices.Insert(quorumlockHooks(), 0, burstHook{name: "redsync", isPeer: true,
		open: peers.OpenWarmRedsync(0), start: startPeerLockerWithOneTry})
	if err := r.checkDelayInterval(len(hooks)); err != nil {
		return t, err
	}
	ticks, interval := cmp.Or(r.rounds, 13), cmp.Or(r.duration, 4*time.Second)
	t = report.Table{
		Title: "From a tick's time to its start", Columns: delayColumns,
		Method: fmt.Sprintf("Under each hook, %d replicas have jobs that are due together every %v,"+
			" by a crontab, and take %v. All replicas are in one process, and the hooks take turns:"+
			" each has its own second. A dialer adds a round trip of %v. Libraries and go-redis have"+
			" default options, except that \"redsync\", which is gocron with a locker on redsync,"+
			" tries each lock once. Each row measures %d ticks of each job, after one to warm up.",
			delayReplicas, interval, delayWork, delayRoundTrip, ticks),
	}
	for _, c := range []delayCase{
		{"1 job, 1 node", 1, r.nodes[:1], ticks, interval},
		{"20 jobs, 1 node", 20, r.nodes[:1], ticks, interval},
		{"1 job, 3 nodes", 1, r.nodes[:3], ticks, interval},
		{"20 jobs, 3 nodes", 20, r.nodes[:3], ticks, interval},
	} {
		if selects(r.only, c.label) {
			failed = errors.Join(failed, c.addRows(ctx, &t, hooks))
			r.progress("%s", c.label)
		}
	}
	return t, failed
}

// checkDelayInterval refuses an interval in which the hooks cannot take turns.
func (r *run) checkDelayInterval(hooks int) error {
	if shortest := time.Duration(hooks) * time.Second; r.duration > 0 && r.duration < shortest {
		return fmt.Errorf("-for must be at least %v, so that each hook has its own second", shortest)
	}
	return r.checkBurstInterval()
}

// addRows measures the hooks. The first is the baseline.
func (c delayCase) addRows(ctx context.Context, t *report.Table, hooks []burstHook) (failed error) {
	results, err := c.measure(ctx, hooks)
	if err != nil {
		return fmt.Errorf("%s: %w", c.label, err)
	}
	for i, hook := range hooks {
		t.Add(c.row(hook, results[i], stats.Median(results[0].delays))...)
		if err := results[i].check(); err != nil && !hook.isPeer {
			failed = errors.Join(failed, fmt.Errorf("%s, %s: %w", c.label, hook.name, err))
		}
	}
	return failed
}

func (c delayCase) row(hook burstHook, runs runSummary, baseline time.Duration) []string {
	median := stats.Median(runs.delays)
	ms := func(d time.Duration) string { return fixed(d.Seconds()*1000, 2) + " ms" }
	return []string{c.label, hook.name, fmt.Sprint(c.jobs * c.ticks), ms(median),
		ms(stats.Quantile(runs.delays, 0.99)), fixed(float64(baseline)/float64(median), 2),
		fmt.Sprint(runs.missing), fmt.Sprint(runs.repeated)}
}

// measure runs the service under all hooks side by side, and returns the runs of each.
func (c delayCase) measure(ctx context.Context, hooks []burstHook) (_ []runSummary, err error) {
	services := make([]delayService, len(hooks))
	for i, hook := range hooks {
		s := &services[i]
		defer func() { err = errors.Join(err, s.stop()) }()
		if err := s.start(ctx, c, hook); err != nil {
			return nil, err
		}
	}
	from := time.Now().Truncate(time.Second).Add(time.Second + c.interval)
	until := from.Add(time.Duration(c.ticks) * c.interval)
	for i := range services {
		when := cadence{c.interval, time.Duration(i) * time.Second}
		if err := services[i].addJobs(c.jobs, when, from, until); err != nil {
			return nil, err
		}
	}
	sleep.Until(ctx, until)
	results := make([]runSummary, len(services))
	for i, s := range services {
		results[i] = s.await(ctx, until.Add(c.interval))
	}
	return results, ctx.Err()
}

// A delayService is the replicas of one hook.
type delayService struct {
	name     string // all its names on the nodes begin with this
	replicas []burstReplica
	runs     *runTally
}

// start starts replicas without jobs. The caller stops them, even after an error.
func (s *delayService) start(ctx context.Context, c delayCase, hook burstHook) error {
	s.name, s.runs = c.label+", "+hook.name, newRunTally(c.jobs*c.ticks)
	for range delayReplicas {
		replica, err := hook.startReplica(ctx, c.nodes, delayRoundTrip, s.name)
		if err != nil {
			return err
		}
		s.replicas = append(s.replicas, replica)
	}
	return nil
}

// addJobs adds n jobs to each replica. Only the ticks between from and until count.
func (s *delayService) addJobs(n int, when cadence, from, until time.Time) (err error) {
	task := func(tick schedule.Tick) {
		if !tick.At.Before(from) && tick.At.Before(until) {
			s.runs.add(tick)
		}
		time.Sleep(delayWork)
	}
	for _, replica := range s.replicas {
		err = errors.Join(err, replica.addJobs(s.name, n, when, task))
	}
	return err
}

// await returns the runs when all ticks have started, or at the deadline.
func (s *delayService) await(ctx context.Context, deadline time.Time) runSummary {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	select {
	case <-s.runs.complete:
	case <-ctx.Done():
	}
	return s.runs.summary()
}

func (s *delayService) stop() (err error) {
	for _, replica := range s.replicas {
		err = errors.Join(err, replica.stop())
	}
	return err
}
