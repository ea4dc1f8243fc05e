package otelquorumlock

import (
	"context"
	"fmt"
	"slices"

	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// maxOwingJobs is how many jobs have series. When the database fails, all jobs owe ticks.
const maxOwingJobs = 100

type owedMetrics struct {
	ticks, since, lastError metric.Float64ObservableGauge
}

func newOwedMetrics(in *instruments) owedMetrics {
	return owedMetrics{
		ticks: in.gauge("quorumlock.job.owed.ticks", "{tick}",
			"Due ticks of WithExactlyOnce that have not committed, counted up to 1000."),
		since: in.gauge("quorumlock.job.owed.time", "s",
			"Unix time at which the oldest owed tick became due."),
		lastError: in.gauge("quorumlock.job.owed.error", "{error}",
			"1 if the oldest owed tick had an error. error_type is run, database, source or"+
				" nodes. The status page has the text."),
	}
}

// WatchJobs reports what the scheduler's jobs with schedule.WithExactlyOnce owe, whenever metrics
// are collected. It covers the 100 jobs that have owed a tick for the longest time, and contacts
// neither the nodes nor the database. Unregister the result after Shutdown. For a nil scheduler,
// the error matches redlock.ErrInvalid.
func (t *Telemetry) WatchJobs(s *schedule.Scheduler) (metric.Registration, error) {
	if s == nil {
		return nil, fmt.Errorf("otelquorumlock: %w: WatchJobs: nil scheduler; pass one from"+
			" schedule.New", redlock.ErrInvalid)
	}
	return t.meter.RegisterCallback(func(_ context.Context, o metric.Observer) error {
		jobs := slices.DeleteFunc(s.Jobs(), func(j schedule.JobInfo) bool { return j.Owed.IsZero() })
		slices.SortStableFunc(jobs, func(a, b schedule.JobInfo) int {
			return a.OwedSince.Compare(b.OwedSince)
		})
		for _, j := range jobs[:min(len(jobs), maxOwingJobs)] {
			t.owed.observe(o, j)
		}
		return nil
	}, t.owed.ticks, t.owed.since, t.owed.lastError)
}

func (m owedMetrics) observe(o metric.Observer, j schedule.JobInfo) {
	name := jobKey.String(distinctName(j.Name))
	o.ObserveFloat64(m.ticks, float64(j.OwedTicks), metric.WithAttributes(name))
	o.ObserveFloat64(m.since, float64(j.OwedSince.UnixMilli())/1000, metric.WithAttributes(name))
	if j.OwedCause != "" {
		o.ObserveFloat64(m.lastError, 1, metric.WithAttributes(name, errorKey.String(j.OwedCause)))
	}
}
