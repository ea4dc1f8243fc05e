package otelquorumlock

import (
	"errors"
	"fmt"
	"log/slog"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/quorumlock/quorumlock/redlock"
)

// An Option configures New.
type Option func(*options)

type options struct {
	meters     metric.MeterProvider
	tracers    trace.TracerProvider
	logger     *slog.Logger
	hideErrors bool
}

// WithMeterProvider sets where metrics go. Default: the global provider.
func WithMeterProvider(provider metric.MeterProvider) Option {
	return func(o *options) { o.meters = provider }
}

// WithTracerProvider sets where spans go. Default: the global provider.
func WithTracerProvider(provider trace.TracerProvider) Option {
	return func(o *options) { o.tracers = provider }
}

// WithLogger sets the logger for warnings about missed ticks, see [Telemetry.Ticks]. Default:
// slog.Default().
func WithLogger(logger *slog.Logger) Option {
	return func(o *options) { o.logger = logger }
}

// WithoutErrors keeps the error texts of runs, which may contain secrets, out of spans. A span
// still shows that its run failed.
func WithoutErrors() Option {
	return func(o *options) { o.hideErrors = true }
}

// apply applies opts, and returns one error that names every invalid option.
func (o *options) apply(opts []Option) error {
	var errs []error
	reject := func(what string) {
		errs = append(errs, fmt.Errorf("otelquorumlock: %w: %s: nil; omit it to use the default",
			redlock.ErrInvalid, what))
	}
	for i, opt := range opts {
		if opt == nil {
			reject(fmt.Sprintf("option %d", i+1))
			continue
		}
		opt(o)
	}
	if o.meters == nil {
		reject("WithMeterProvider")
	}
	if o.tracers == nil {
		reject("WithTracerProvider")
	}
	if o.logger == nil {
		reject("WithLogger")
	}
	return errors.Join(errs...)
}
