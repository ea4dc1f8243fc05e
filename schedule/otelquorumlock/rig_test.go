package otelquorumlock_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"go.opentelemetry.io/otel/attribute"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
)

type runFunc = func(context.Context, schedule.Tick) error

// A rig is three nodes and a Telemetry over the SDK, in virtual time.
type rig struct {
	*testing.T
	nodes     *redlocktest.Quorum
	telemetry *otelquorumlock.Telemetry
	reader    *sdkmetric.ManualReader
	spans     *tracetest.SpanRecorder
	log       strings.Builder
}

// inBubble runs test half a minute before the first tick of a replica's job.
func inBubble(t *testing.T, test func(*rig), opts ...otelquorumlock.Option) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, nodes: redlocktest.Start(t, 3), reader: sdkmetric.NewManualReader(),
			spans: tracetest.NewSpanRecorder()}
		meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(r.reader))
		tracers := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(r.spans))
		var err error
		r.telemetry, err = otelquorumlock.New(append(opts,
			otelquorumlock.WithMeterProvider(meters), otelquorumlock.WithTracerProvider(tracers),
			otelquorumlock.WithLogger(slog.New(slog.NewTextHandler(&r.log, nil))))...)
		r.must(err)
		r.pass(30 * time.Second)
		test(r)
	})
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) client() *redlock.Client {
	client, err := r.nodes.Client(redlock.Config{Observer: r.telemetry.Locks()})
	r.must(err)
	return client
}

// replica starts a scheduler with the job "report", every minute.
func (r *rig) replica(run runFunc, opts ...schedule.JobOption) *schedule.Scheduler {
	s, err := schedule.New(r.client(), schedule.WithObserver(r.telemetry.Ticks()))
	r.must(err)
	_, err = s.Add("report", gocron.DurationJob(time.Minute), r.telemetry.Run(run), opts...)
	r.must(err)
	s.Start()
	r.Cleanup(func() { r.must(s.Shutdown(context.Background())) })
	return s
}

func (r *rig) stopMajority() {
	r.nodes.Node(0).Stop()
	r.nodes.Node(1).Stop()
}

// takes is a run that returns err after d.
func takes(d time.Duration, err error) runFunc {
	return func(context.Context, schedule.Tick) error {
		time.Sleep(d)
		return err
	}
}

// series are values by "name{attributes}", without "quorumlock.". A histogram has two: "name.count"
// and "name.sum".
type series map[string]float64

func (s series) put(name string, attrs attribute.Set, value float64) {
	key := name + "{" + attrs.Encoded(attribute.DefaultEncoder()) + "}"
	s[strings.ReplaceAll(key, "quorumlock.", "")] = value
}

func (r *rig) collect() series {
	var all metricdata.ResourceMetrics
	r.must(r.reader.Collect(r.Context(), &all))
	got := series{}
	for _, m := range all.ScopeMetrics[0].Metrics {
		switch data := m.Data.(type) {
		case metricdata.Sum[int64]:
			for _, p := range data.DataPoints {
				got.put(m.Name, p.Attributes, float64(p.Value))
			}
		case metricdata.Gauge[float64]:
			for _, p := range data.DataPoints {
				got.put(m.Name, p.Attributes, p.Value)
			}
		case metricdata.Histogram[float64]:
			for _, p := range data.DataPoints {
				got.put(m.Name+".count", p.Attributes, float64(p.Count))
				got.put(m.Name+".sum", p.Attributes, p.Sum)
			}
		}
	}
	return got
}

func (r *rig) want(want series) {
	r.Helper()
	got := r.collect()
	for key, value := range want {
		if v, ok := got[key]; !ok || v != value {
			r.Errorf("want %s = %v, got %v", key, value, got)
		}
	}
}

func (r *rig) wantNo(prefix string) {
	r.Helper()
	for key, value := range r.collect() {
		if strings.HasPrefix(key, prefix) {
			r.Errorf("got %s = %v, want no such series", key, value)
		}
	}
}

// span returns the first ended span of that name.
func (r *rig) span(name string) sdktrace.ReadOnlySpan {
	r.Helper()
	for _, span := range r.spans.Ended() {
		if span.Name() == name {
			return span
		}
	}
	r.Fatalf("no span %q among %d", name, len(r.spans.Ended()))
	return nil
}
