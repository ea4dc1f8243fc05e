package monitoring

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	promclient "github.com/prometheus/client_golang/prometheus"
	otelprom "go.opentelemetry.io/otel/exporters/prometheus"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
	"github.com/quorumlock/quorumlock/schedule/promquorumlock"
)

func TestBothModulesCanShareARegistry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		registry, metrics := promclient.NewPedanticRegistry(), promquorumlock.New()
		must(t, registry.Register(metrics))
		exporter, err := otelprom.New(otelprom.WithRegisterer(registry))
		must(t, err)
		telemetry, err := otelquorumlock.New(otelquorumlock.WithLogger(quiet),
			otelquorumlock.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(exporter))))
		must(t, err)

		nodes := redlocktest.Start(t, 3)
		for _, prefix := range []string{"shop:", "mail:"} {
			s := &service{}
			s.client, err = nodes.Client(redlock.Config{Prefix: prefix, Observer: telemetry.Locks()})
			must(t, err)
			s.scheduler, err = schedule.New(s.client, schedule.WithObserver(telemetry.Ticks()),
				schedule.WithCheckpoints(checkpointtest.New()))
			must(t, err)
			s.add(t, prefix+"locks", gocron.DurationJob(time.Minute), s.useLocks)
			s.add(t, prefix+"owes", gocron.DurationJob(time.Minute), fail, schedule.WithExactlyOnce())
			s.scheduler.Start()
			defer s.scheduler.Shutdown(context.Background())
			_, nodesErr := telemetry.Watch(s.client)
			_, jobsErr := telemetry.WatchJobs(s.scheduler)
			must(t, errors.Join(nodesErr, jobsErr, metrics.WatchScheduler(s.scheduler)))
		}
		time.Sleep(150 * time.Second)

		families, err := registry.Gather()
		must(t, err)
		got := map[string]int{}
		for _, family := range families {
			got[family.GetName()] = len(family.Metric)
		}
		for name, want := range map[string]int{"quorumlock_node_votes": 12,
			"quorumlock_job_owed_error": 4, "quorumlock_lock_lost_total": 4} {
			if got[name] != want {
				t.Errorf("%s: got %d series, want %d from both modules", name, got[name], want)
			}
		}
	})
}
