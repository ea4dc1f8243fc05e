package promquorumlock

import (
	"context"
	"errors"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/redlock"
)

// The values of the label outcome.
const (
	acquired = "acquired"
	held     = "held"
	noQuorum = "no_quorum"
	canceled = "canceled"
)

type lockMetrics struct {
	wait                *prometheus.HistogramVec
	hold                prometheus.Histogram
	held                prometheus.Gauge
	lost, failedUnlocks prometheus.Counter
}

func newLockMetrics() lockMetrics {
	// otelquorumlock has this label for the application's locks, and the alert LocksLost selects it.
	user := prometheus.Labels{"quorumlock_lock_kind": "user"}
	m := lockMetrics{
		wait: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "quorumlock_lock_wait_seconds", ConstLabels: user,
			Help: "Time until a call acquired its lock or failed. The outcome is acquired, held," +
				" no_quorum or canceled.",
			Buckets: []float64{.001, .005, .01, .05, .1, .5, 1, 5, 10, 60}}, []string{"outcome"}),
		hold: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "quorumlock_lock_hold_seconds", ConstLabels: user,
			Help:    "Time for which a lock was held, however it ended.",
			Buckets: []float64{.001, .005, .01, .05, .1, .5, 1, 5, 10, 60, 600, 3600}}),
		held: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "quorumlock_lock_held", ConstLabels: user,
			Help: "Locks that this process has acquired and still holds."}),
		lost: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "quorumlock_lock_lost_total", ConstLabels: user,
			Help: "Locks that were lost while held."}),
		failedUnlocks: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "quorumlock_lock_unlock_failed_total", ConstLabels: user,
			Help: "Locks whose release too few nodes confirmed. Others may have to wait for their TTL."}),
	}
	// Start each series at 0. A series that starts at 1 shows no increase.
	for _, outcome := range []string{acquired, held, noQuorum, canceled} {
		m.wait.WithLabelValues(outcome)
	}
	return m
}

func (m lockMetrics) all() []prometheus.Collector {
	return []prometheus.Collector{m.wait, m.hold, m.held, m.lost, m.failedUnlocks}
}

// Locks returns a new observer for redlock.Config.Observer. It counts the application's locks, and
// neither the run locks of jobs nor the lease of an Elector. A lock's name is never a label.
//
// A wait that reaches its deadline has the outcome held or no_quorum, whichever kept it waiting. It
// is canceled if its context was canceled, the client was closed, or DoAll lost an earlier lock. An
// invalid call is not counted. A lock counts as held until Detach, and not again after Resume.
func (c *Collector) Locks() *redlock.Observer {
	return &redlock.Observer{
		Gained: forUserLocks(c.locks.countGain),
		Failed: forUserLocks(c.locks.countFailure),
		Ended:  forUserLocks(c.locks.countEnd),
		Lost:   forUserLocks(func(redlock.Event) { c.locks.lost.Inc() }),
	}
}

// forUserLocks returns a callback that ignores the library's own locks. A lease is awaited and held
// for days, which would distort the metrics.
func forUserLocks(count func(redlock.Event)) func(redlock.Event) {
	return func(e redlock.Event) {
		if !strings.HasPrefix(e.Name, keyspace.Reserved) {
			count(e)
		}
	}
}

func (m lockMetrics) countGain(e redlock.Event) {
	m.wait.WithLabelValues(acquired).Observe(e.Took.Seconds())
	m.held.Inc()
}

func (m lockMetrics) countFailure(e redlock.Event) {
	if !errors.Is(e.Err, redlock.ErrInvalid) {
		m.wait.WithLabelValues(outcomeOf(e.Err)).Observe(e.Took.Seconds())
	}
}

func (m lockMetrics) countEnd(e redlock.Event) {
	m.held.Dec()
	m.hold.Observe(e.Held.Seconds())
	if e.Err != nil && !errors.Is(e.Err, redlock.ErrLost) {
		m.failedUnlocks.Inc()
	}
}

// outcomeOf returns the outcome of a failed call. Its error can match several kinds.
func outcomeOf(err error) string {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, redlock.ErrClosed):
		return canceled
	case errors.Is(err, redlock.ErrHeld):
		return held
	case errors.Is(err, redlock.ErrNoQuorum):
		return noQuorum
	}
	return canceled // the deadline had passed before the call, or DoAll or Resume met a lost lock
}
