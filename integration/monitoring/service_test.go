package monitoring

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	promclient "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	otelprom "go.opentelemetry.io/otel/exporters/prometheus"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A service is one replica on three real nodes. It serves status.Metrics at /metrics, what
// OpenTelemetry exports at /otel, and the metrics of an Elector at /elector.
type service struct {
	addr      string
	nodes     redisproc.Nodes
	client    *redlock.Client
	scheduler *schedule.Scheduler
}

var quiet = slog.New(slog.DiscardHandler)

var must = realclient.Must

// startService starts a service. Without the restart guard its nodes vote at once, but it does not
// check the lists of other clients in the background.
func startService(t *testing.T, restartGuard bool) *service {
	t.Helper()
	s := &service{nodes: redisproc.ForTest(t, 3)}
	telemetry, exported := newTelemetry(t)
	var err error
	s.client, err = redlock.New(redlock.Config{Addrs: s.nodes.Addrs(), NodeTimeout: 2 * time.Second,
		DisableRestartGuard: !restartGuard, Logger: quiet, Observer: telemetry.Locks()})
	must(t, err)
	t.Cleanup(func() { s.client.Close() })
	_, err = telemetry.Watch(s.client)
	must(t, err)
	s.scheduler, err = schedule.New(s.client, schedule.WithObserver(telemetry.Ticks()),
		schedule.WithSource(noRows, time.Minute), schedule.WithCheckpoints(checkpointtest.New()))
	must(t, err)
	s.scheduler.Start()
	t.Cleanup(func() { s.scheduler.Shutdown(context.Background()) })

	mux := http.NewServeMux()
	mux.Handle("/metrics", status.Metrics(s.scheduler))
	mux.Handle("/otel", exported)
	mux.Handle("/elector", status.ForElector(startElector(t, s.client)).Metrics())
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.addr = server.Listener.Addr().String()
	return s
}

func newTelemetry(t *testing.T) (*otelquorumlock.Telemetry, http.Handler) {
	t.Helper()
	registry := promclient.NewRegistry()
	exporter, err := otelprom.New(otelprom.WithRegisterer(registry))
	must(t, err)
	telemetry, err := otelquorumlock.New(otelquorumlock.WithLogger(quiet),
		otelquorumlock.WithMeterProvider(sdkmetric.NewMeterProvider(sdkmetric.WithReader(exporter))))
	must(t, err)
	return telemetry, promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

func (s *service) add(
	t *testing.T, name string, when gocron.JobDefinition,
	run func(context.Context, schedule.Tick) error, opts ...schedule.JobOption,
) gocron.Job {
	t.Helper()
	job, err := s.scheduler.Add(name, when, run, opts...)
	must(t, err)
	return job
}

// useLocks is a job that succeeds. It acquires a lock, fails to acquire it again, and releases it.
func (s *service) useLocks(ctx context.Context, _ schedule.Tick) error {
	return s.client.Do(ctx, "account", func(ctx context.Context, _ *redlock.Lock) error {
		if _, err := s.client.TryLock(ctx, "account"); !errors.Is(err, redlock.ErrHeld) {
			return err
		}
		return nil
	})
}

func noRows(context.Context, ...string) ([]schedule.Job, error) { return nil, nil }

var errNoDatabase = errors.New("no database")

func fail(context.Context, schedule.Tick) error { return errNoDatabase }

func failUnlessManual(_ context.Context, tick schedule.Tick) error {
	if tick.Manual {
		return nil
	}
	return errNoDatabase
}

// runUntil returns a job whose run lasts until the test ends.
func runUntil(test context.Context) func(context.Context, schedule.Tick) error {
	return func(context.Context, schedule.Tick) error {
		<-test.Done()
		return nil
	}
}
