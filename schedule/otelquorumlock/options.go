package otelquorumlock

import (
	"errors"
	"fmt"
	"log/slog"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/quorumlock/quorumlock/redlock"
)

// An Option changes what New makes.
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

// WithLogger sets where the warnings of missed ticks go, see [Telemetry.Ticks]. Default
// slog.Default().
func WithLogger(logger *slog.Logger) Option {
	return func(o *options) { o.logger = logger }
}

// WithoutErrors keeps the error texts of runs, which may hold secrets, out of spans. A span still
// says that its run failed.
func WithoutErrors() Option {
	return func(o *options) { o.hideErrors = true }
}

// apply applies opts and returns all their faults together.
func (o *options) apply(opts []Option) error {
	var faults []error
	refuse := func(what string) {
		faults = append(faults, fmt.Errorf("otelquorumlock: %w: %s: nil; leave it out for the default",
			redlock.ErrInvalid, what))
	}
	for i, opt := range opts {
		if opt == nil {
			refuse(fmt.Sprintf("option %d", i+1))
			continue
		}
		opt(o)
	}
	if o.meters == nil {
		refuse("WithMeterProvider")
	}
	if o.tracers == nil {
		refuse("WithTracerProvider")
	}
	if o.logger == nil {
		refuse("WithLogger")
	}
	return errors.Join(faults...)
}
