package otelquorumlock

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"
)

// ScopeName is the instrumentation scope of all metrics and spans.
const ScopeName = "github.com/quorumlock/quorumlock/schedule/otelquorumlock"

// A Telemetry turns what clients and schedulers tell into metrics and spans. Make it with New. One
// serves any number of them, and its methods may be called concurrently.
type Telemetry struct {
	meter      metric.Meter
	tracer     trace.Tracer
	logger     *slog.Logger
	hideErrors bool

	locks lockMetrics
	ticks tickMetrics
	nodes nodeMetrics

	// claims has the time.Duration of the claim for each schedule.Tick that is running: the
	// observer learns it, and the span needs it.
	claims sync.Map
}

// New makes the instruments. Set the global providers first, or pass your own. The error matches
// redlock.ErrInvalid if an option is refused; otherwise it is the meter's.
func New(opts ...Option) (*Telemetry, error) {
	o := options{meters: otel.GetMeterProvider(), tracers: otel.GetTracerProvider(),
		logger: slog.Default()}
	if err := o.apply(opts); err != nil {
		return nil, err
	}
	in := &instruments{meter: o.meters.Meter(ScopeName)}
	t := &Telemetry{
		meter: in.meter, tracer: o.tracers.Tracer(ScopeName),
		logger: o.logger, hideErrors: o.hideErrors,
		locks: newLockMetrics(in), ticks: newTickMetrics(in), nodes: newNodeMetrics(in),
	}
	if err := errors.Join(in.errs...); err != nil {
		return nil, fmt.Errorf("otelquorumlock: making the instruments: %w", err)
	}
	return t, nil
}
