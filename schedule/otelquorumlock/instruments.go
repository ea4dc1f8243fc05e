package otelquorumlock

import "go.opentelemetry.io/otel/metric"

// instruments makes instruments and collects the meter's errors, so that New checks them once.
type instruments struct {
	meter metric.Meter
	errs  []error
}

// seconds makes a histogram. It needs bounds of its own: the SDK's are meant for milliseconds.
func (in *instruments) seconds(name, about string, bounds ...float64) metric.Float64Histogram {
	h, err := in.meter.Float64Histogram(name, metric.WithUnit("s"), metric.WithDescription(about),
		metric.WithExplicitBucketBoundaries(bounds...))
	in.errs = append(in.errs, err)
	return h
}

func (in *instruments) counter(name, unit, about string) metric.Int64Counter {
	c, err := in.meter.Int64Counter(name, metric.WithUnit(unit), metric.WithDescription(about))
	in.errs = append(in.errs, err)
	return c
}

func (in *instruments) upDownCounter(name, unit, about string) metric.Int64UpDownCounter {
	c, err := in.meter.Int64UpDownCounter(name, metric.WithUnit(unit), metric.WithDescription(about))
	in.errs = append(in.errs, err)
	return c
}

func (in *instruments) gauge(name, unit, about string) metric.Float64ObservableGauge {
	g, err := in.meter.Float64ObservableGauge(name, metric.WithUnit(unit),
		metric.WithDescription(about))
	in.errs = append(in.errs, err)
	return g
}
