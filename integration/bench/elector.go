package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	electorPeriod   = 30 * time.Second
	electorServices = 15
	electorTicks    = 3 // of each service, before its leader fails
)

// An electorService is three gocron schedulers with Electors, and one job.
type electorService struct {
	first  time.Time                    // the first tick that counts
	leader atomic.Pointer[redis.Client] // the leader's connection

	mu     sync.Mutex                        // guards delays
	delays [electorTicks + 1][]time.Duration // of the runs of each tick
}

// electors is the suite "elector".
func electors(ctx context.Context, r *run) (report.Table, error) {
	t := report.Table{Title: "gocron with an Elector",
		Method: fmt.Sprintf("One node has %d services of three replicas, all in one"+
			" process. Each service has a job every %v, at its own second. After %d ticks, its leader"+
			" loses Redis for good, a second before the next.",
			electorServices, electorPeriod, electorTicks),
		Columns: []report.Column{
			{Name: "commands/min", Help: "of one healthy service, including those in scripts."},
			{Name: "p50", Help: "from the scheduled time to the run, under a healthy leader."},
			{Name: "p90"}, {Name: "leaders failed"}, {Name: "lost"}, {Name: "twice"}}}
	first := time.Now().Add(15 * time.Second).Truncate(time.Second)
	row, err := electorRow(ctx, r.nodes[:1], first)
	if row != nil {
		t.Add(row...)
	}
	return t, err
}

// electorRow measures the services.
func electorRow(ctx context.Context, node redisproc.Nodes, first time.Time) ([]string, error) {
	var services []*electorService
	for i := range time.Duration(electorServices) {
		s := &electorService{first: first.Add(i * electorPeriod / electorServices)}
		services = append(services, s)
		for range 3 {
			rdb := redis.NewClient(&redis.Options{Addr: node[0].Addr()})
			defer rdb.Close()
			stop, err := s.addReplica(rdb)
			if err != nil {
				return nil, err
			}
			defer stop()
		}
	}
	const healthy = electorTicks * electorPeriod
	sleep.Until(ctx, first.Add(-1500*time.Millisecond))
	resetErr := resetCommandStats(ctx, node)
	sleep.For(ctx, healthy)
	commands, err := readCommandStats(ctx, node)
	var total, failed int64
	for _, n := range commands {
		total += n
	}
	for _, s := range services {
		sleep.Until(ctx, s.first.Add(healthy-time.Second))
		if rdb := s.leader.Load(); rdb != nil && rdb.Close() == nil {
			failed++
		}
	}
	sleep.For(ctx, redlock.DefaultTTL+5*time.Second)
	delays, lost, twice := tallyElectors(services)
	if err := errors.Join(resetErr, err, ctx.Err()); err != nil {
		return nil, err
	}
	return []string{fixed(float64(total)/healthy.Minutes()/electorServices, 0),
		millis(stats.Quantile(delays, 0.5)), millis(stats.Quantile(delays, 0.9)),
		fmt.Sprint(failed), fmt.Sprint(lost), fmt.Sprint(twice)}, checkRepeats(twice)
}

// tallyElectors returns the delays under healthy leaders, and counts all ticks without a single run.
func tallyElectors(services []*electorService) (delays []time.Duration, lost, twice int) {
	for _, s := range services {
		s.mu.Lock()
		for tick, runs := range s.delays {
			switch {
			case len(runs) == 0:
				lost++
			case len(runs) > 1:
				twice++
			case tick < electorTicks:
				delays = append(delays, runs[0])
			}
		}
		s.mu.Unlock()
	}
	return delays, lost, twice
}

// addReplica starts a replica on the given connection.
func (s *electorService) addReplica(rdb *redis.Client) (stop func() error, err error) {
	client, err := redlock.New(redlock.Config{Redis: []redis.UniversalClient{rdb},
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return nil, err
	}
	elector, err := schedule.NewElector(client, fmt.Sprint(s.first.Unix()))
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	scheduler, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	stop = func() error { return errors.Join(scheduler.Shutdown(), elector.Close(), client.Close()) }
	period := int(electorPeriod / time.Second)
	when := gocron.CronJob(fmt.Sprintf("%d-59/%d * * * * *", s.first.Second()%period, period), true)
	if _, err := scheduler.NewJob(when, gocron.NewTask(func() { s.record(rdb) })); err != nil {
		return nil, errors.Join(err, stop())
	}
	scheduler.Start()
	return stop, nil
}

// record records a run of the replica with the given connection.
func (s *electorService) record(rdb *redis.Client) {
	since := time.Since(s.first)
	s.leader.Store(rdb)
	s.mu.Lock()
	defer s.mu.Unlock()
	if tick := since / electorPeriod; since >= 0 && tick <= electorTicks {
		s.delays[tick] = append(s.delays[tick], since%electorPeriod)
	}
}

// checkRepeats returns an error unless the number of repeated ticks is zero.
func checkRepeats(n int) error {
	if n > 0 {
		return fmt.Errorf("%d ticks ran twice", n)
	}
	return nil
}
