package otelquorumlock_test

import (
	"strings"
	"testing"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/metric/noop"

	table "github.com/quorumlock/quorumlock/schedule/internal/series"
	"github.com/quorumlock/quorumlock/schedule/otelquorumlock"
	_ "github.com/quorumlock/quorumlock/schedule/status" // fills the table
)

// A gaugeRecorder is a MeterProvider and its Meter. It records the description of each gauge under
// the gauge's name in Prometheus.
type gaugeRecorder struct {
	noop.MeterProvider
	noopMeter
	descriptions map[string]string
}

type noopMeter = noop.Meter

func (r gaugeRecorder) Meter(string, ...metric.MeterOption) metric.Meter { return r }

func (r gaugeRecorder) Float64ObservableGauge(
	name string, opts ...metric.Float64ObservableGaugeOption,
) (metric.Float64ObservableGauge, error) {
	config := metric.NewFloat64ObservableGaugeConfig(opts...)
	if config.Unit() == "s" {
		name += ".seconds"
	}
	r.descriptions[strings.ReplaceAll(name, ".", "_")] = config.Description()
	return noop.Float64ObservableGauge{}, nil
}

func TestEachGaugeHasTheHelpTextOfPackageStatus(t *testing.T) {
	t.Parallel()
	recorder := gaugeRecorder{descriptions: map[string]string{}}
	_, err := otelquorumlock.New(otelquorumlock.WithMeterProvider(recorder))
	if err != nil || len(recorder.descriptions) == 0 {
		t.Fatalf("got %d gauges and the error %v", len(recorder.descriptions), err)
	}
	help := map[string]string{}
	for _, m := range table.Table {
		help[m.Name] = m.Help
	}
	for name, got := range recorder.descriptions {
		if got != help[name] {
			t.Errorf("%s: got %q, want %q", name, got, help[name])
		}
	}
}
