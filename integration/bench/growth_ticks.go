package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
	"github.com/quorumlock/quorumlock/schedule/sqlcheckpoint"
)

// tickScenes are the scenes of the suite "growth" in which n new jobs run one tick each.
var tickScenes = []growthScene{
	tickScene("Scheduler", tickOn(startOwnScheduler)),
	tickScene("NewScheduler", tickOn(startLockerScheduler)),
	tickScene("Elector", tickOn(startWithElector)),
	{name: "takeover", size: 20, setUp: awaitEndOfMinute,
		steps: []growthStep{{"Elector's takeover, n jobs", linear, takeOver}}},
	tickScene("exactly once", tickExactlyOnce),
	tickScene("OpenTelemetry", tickWithTelemetry),
}

func tickScene(name string, do func(*growthRig) error) growthScene {
	return growthScene{name: name, size: 100, steps: []growthStep{{name + ", n jobs", linear, do}}}
}

// An addFunc adds a job to a running scheduler.
type addFunc = func(job string, when gocron.JobDefinition, task func()) error

// tickOnce adds jobs that are due soon, and waits until each has run.
func (g *growthRig) tickOnce(add addFunc) error {
	return g.tickAt(time.Now().Add(4*time.Second).Truncate(time.Second), add)
}

// tickAt adds the jobs to each replica, and waits until each job has run.
func (g *growthRig) tickAt(due time.Time, replicas ...addFunc) error {
	runs := newRunTally(g.n)
	everyMinute := gocron.CronJob(fmt.Sprint(due.Second(), " * * * * *"), true)
	for _, add := range replicas {
		for _, job := range g.names() {
			err := add(job, everyMinute, func() { runs.add(schedule.Tick{Job: job, At: due}) })
			if err != nil {
				return err
			}
		}
	}
	select {
	case <-runs.complete:
		return checkRepeats(runs.summary().repeated)
	case <-time.After(time.Until(due) + keyspace.MaxDefaultGrace):
		return fmt.Errorf("%d jobs did not start: use a quieter machine", runs.summary().missing)
	case <-g.ctx.Done():
		return g.ctx.Err()
	}
}

// tickOn returns a step on one replica with a hook of the suite "burst".
func tickOn(start func(peers.Client, string) (burstReplica, error)) func(*growthRig) error {
	return func(g *growthRig) error {
		replica, err := start(&peers.Quorumlock{Client: g.client}, "cron")
		if err != nil {
			return err
		}
		g.atEnd(replica.stop)
		return g.tickOnce(replica.add)
	}
}

// awaitEndOfMinute returns 5 s before a whole minute. At another second, a standby takes over only
// the first ticks of a burst; see package takeover.
func awaitEndOfMinute(g *growthRig) error {
	const lead = 5 * time.Second
	sleep.Until(g.ctx, time.Now().Add(lead).Truncate(time.Minute).Add(time.Minute-lead))
	return g.ctx.Err()
}

// takeOver cuts the leader off a second before its ticks.
func takeOver(g *growthRig) error {
	client, err := peers.OwnClient().Open(g.ctx, g.nodes.Addrs(), nil)
	if err != nil {
		return err
	}
	g.atEnd(func() error { _ = client.Close(); return nil }) // its connections are closed
	leader, err := startWithElector(client, "cron")
	if err != nil {
		return err
	}
	g.atEnd(func() error { _ = leader.stop(); return nil }) // it cannot release its lease
	if err := g.await(1, "EXISTS", keyspace.Lease+"cron"); err != nil {
		return err
	}
	standby, err := startWithElector(&peers.Quorumlock{Client: g.client}, "cron")
	if err != nil {
		return err
	}
	g.atEnd(standby.stop)
	due := time.Now().Round(time.Minute)
	cutOff := func() { _ = peers.CloseAll(client.(*peers.Quorumlock).Redis) }
	defer time.AfterFunc(time.Until(due)-time.Second, cutOff).Stop()
	return g.tickAt(due, leader.add, standby.add)
}

// A runFunc is the function of a Scheduler's job.
type runFunc = func(context.Context, schedule.Tick) error

// startScheduler starts a replica. The first one becomes g.scheduler.
func (g *growthRig) startScheduler(client *redlock.Client, opts ...schedule.Option) error {
	s, err := schedule.New(client, append(opts, schedule.WithLocation(time.UTC))...)
	if err != nil {
		return err
	}
	g.atEnd(func() error { return s.Shutdown(g.ctx) })
	if g.scheduler == nil {
		g.scheduler = s
	}
	s.Start()
	return nil
}

// adder returns an addFunc for g.scheduler, which passes each task through wrap.
func (g *growthRig) adder(wrap func(runFunc) runFunc, opts ...schedule.JobOption) addFunc {
	return func(job string, when gocron.JobDefinition, task func()) error {
		_, err := g.scheduler.Add(job, when,
			wrap(func(context.Context, schedule.Tick) error { task(); return nil }), opts...)
		return err
	}
}

func tickExactlyOnce(g *growthRig) error {
	server, err := postgres.New(g.ctx)
	if err != nil {
		return err
	}
	g.atEnd(server.Close)
	config, err := pgx.ParseConfig(server.URL())
	if err != nil {
		return err
	}
	config.Tracer = statementCounter{g}
	db := stdlib.OpenDB(*config)
	g.atEnd(db.Close)
	db.SetMaxOpenConns(16)
	db.SetMaxIdleConns(16)
	store, err := sqlcheckpoint.New(db, sqlcheckpoint.Config{Dialect: sqlcheckpoint.PostgreSQL})
	if err != nil {
		return err
	}
	if err := store.CreateTable(g.ctx); err != nil {
		return err
	}
	if err := g.startScheduler(g.client, schedule.WithCheckpoints(store)); err != nil {
		return err
	}
	unchanged := func(run runFunc) runFunc { return run }
	return g.tickOnce(g.adder(unchanged, schedule.WithExactlyOnce()))
}

// A statementCounter is a pgx.QueryTracer.
type statementCounter struct{ rig *growthRig }

func (c statementCounter) TraceQueryStart(
	ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData,
) context.Context {
	c.rig.statements.Add(1)
	return ctx
}

func (statementCounter) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}

// tickWithTelemetry records spans and all metrics, and collects the metrics once.
func tickWithTelemetry(g *growthRig) error {
	reader := metric.NewManualReader()
	telemetry, err := otelquorumlock.New(otelquorumlock.WithTracerProvider(trace.NewTracerProvider()),
		otelquorumlock.WithMeterProvider(metric.NewMeterProvider(metric.WithReader(reader))))
	if err != nil {
		return err
	}
	client, err := g.newClient(redlock.Config{Observer: telemetry.Locks()})
	if err != nil {
		return err
	}
	if err := g.startScheduler(client, schedule.WithObserver(telemetry.Ticks())); err != nil {
		return err
	}
	_, nodesErr := telemetry.Watch(client)
	_, jobsErr := telemetry.WatchJobs(g.scheduler)
	return errors.Join(nodesErr, jobsErr, g.tickOnce(g.adder(telemetry.Run)),
		reader.Collect(g.ctx, &metricdata.ResourceMetrics{}))
}
