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

// A fixture is three fake nodes and a Telemetry backed by the SDK, in virtual time.
type fixture struct {
	*testing.T
	nodes     *redlocktest.Quorum
	telemetry *otelquorumlock.Telemetry
	reader    *sdkmetric.ManualReader
	spans     *tracetest.SpanRecorder
	log       strings.Builder
}

// inBubble runs test in a synctest bubble, starting 30 s before the first tick.
func inBubble(t *testing.T, test func(*fixture), opts ...otelquorumlock.Option) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, nodes: redlocktest.Start(t, 3), reader: sdkmetric.NewManualReader(),
			spans: tracetest.NewSpanRecorder()}
		meters := sdkmetric.NewMeterProvider(sdkmetric.WithReader(f.reader))
		tracers := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(f.spans))
		var err error
		f.telemetry, err = otelquorumlock.New(append(opts,
			otelquorumlock.WithMeterProvider(meters), otelquorumlock.WithTracerProvider(tracers),
			otelquorumlock.WithLogger(slog.New(slog.NewTextHandler(&f.log, nil))))...)
		f.must(err)
		synctest.Sleep(30 * time.Second)
		test(f)
	})
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) client() *redlock.Client {
	client, err := f.nodes.Client(redlock.Config{Observer: f.telemetry.Locks()})
	f.must(err)
	return client
}

// replica starts a scheduler that runs the job "report" every minute.
func (f *fixture) replica(run runFunc, opts ...schedule.JobOption) *schedule.Scheduler {
	s, err := schedule.New(f.client(), schedule.WithObserver(f.telemetry.Ticks()))
	f.must(err)
	_, err = s.Add("report", gocron.DurationJob(time.Minute), f.telemetry.Run(run), opts...)
	f.must(err)
	s.Start()
	f.Cleanup(func() { f.must(s.Shutdown(context.Background())) })
	return s
}

func (f *fixture) stopMajority() {
	f.nodes.Node(0).Stop()
	f.nodes.Node(1).Stop()
}

// takes returns a job function that returns err after d.
func takes(d time.Duration, err error) runFunc {
	return func(context.Context, schedule.Tick) error {
		time.Sleep(d)
		return err
	}
}

// series maps "name{attributes}", without the prefix "quorumlock.", to a value. A histogram has two
// entries: "name.count" and "name.sum". The attribute quorumlock.quorum is left out, and the sums
// by that attribute are "quorum.size of VALUE" and "node.votes of VALUE".
type series map[string]float64

func (s series) put(name string, attrs attribute.Set, value float64) {
	if name == "quorumlock.quorum.size" || name == "quorumlock.node.votes" {
		quorum, _ := attrs.Value("quorumlock.quorum")
		s[strings.TrimPrefix(name, "quorumlock.")+" of "+quorum.AsString()] += value
	}
	attrs, _ = attrs.Filter(func(a attribute.KeyValue) bool { return a.Key != "quorumlock.quorum" })
	key := name + "{" + attrs.Encoded(attribute.DefaultEncoder()) + "}"
	s[strings.ReplaceAll(key, "quorumlock.", "")] = value
}

func (f *fixture) collect() series {
	var all metricdata.ResourceMetrics
	f.must(f.reader.Collect(f.Context(), &all))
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

func (f *fixture) want(want series) {
	f.Helper()
	got := f.collect()
	for key, value := range want {
		if v, ok := got[key]; !ok || v != value {
			f.Errorf("want %s = %v, got %v", key, value, got)
		}
	}
}

func (f *fixture) wantNo(prefix string) {
	f.Helper()
	for key, value := range f.collect() {
		if strings.HasPrefix(key, prefix) {
			f.Errorf("got %s = %v, want no such series", key, value)
		}
	}
}

// span returns the first ended span of that name.
func (f *fixture) span(name string) sdktrace.ReadOnlySpan {
	f.Helper()
	for _, span := range f.spans.Ended() {
		if span.Name() == name {
			return span
		}
	}
	f.Fatalf("no span %q among %d", name, len(f.spans.Ended()))
	return nil
}
