package otelquorumlock

import (
	"context"
	"errors"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/redlock"
)

type lockMetrics struct {
	round, wait, failed, hold metric.Float64Histogram
	held                      metric.Int64UpDownCounter
	lost, failedUnlocks       metric.Int64Counter
}

func newLockMetrics(in *instruments) lockMetrics {
	waits := []float64{.001, .005, .01, .05, .1, .5, 1, 5, 10, 60}
	return lockMetrics{
		round: in.seconds("quorumlock.round.duration",
			"Time until the nodes decided a lock, extend or unlock (quorumlock.round.op).",
			.0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 5),
		wait: in.seconds("quorumlock.lock.wait.duration", "Time spent waiting to acquire a lock.",
			waits...),
		failed: in.seconds("quorumlock.lock.failed.duration",
			"Time spent in a call that ended without its lock (error.type).", waits...),
		hold: in.seconds("quorumlock.lock.hold.duration", "Time for which a lock was held.",
			.01, .1, 1, 10, 60, 600, 3600),
		lost: in.counter("quorumlock.lock.lost", "{lock}", "Locks that were lost while held."),
		held: in.upDownCounter("quorumlock.lock.held", "{lock}",
			"Locks that this process has acquired and still holds."),
		failedUnlocks: in.counter("quorumlock.lock.unlock.failed", "{lock}",
			"Locks whose release too few nodes confirmed. Others may have to wait for their TTL."),
	}
}

// Locks returns a new observer for redlock.Config.Observer. Its metrics have the attribute
// quorumlock.lock.kind: "user" for the application's locks, "run" for the run locks of scheduled
// jobs, and "leader" for the lease of an Elector.
func (t *Telemetry) Locks() *redlock.Observer {
	ctx, m := context.Background(), t.locks
	// Start each series at 0. A series that starts at 1 shows no increase, so the first lost lock
	// would raise no alert.
	for _, kind := range []attribute.KeyValue{userLock, runLock, leaderLease} {
		m.lost.Add(ctx, 0, metric.WithAttributes(kind))
		m.held.Add(ctx, 0, metric.WithAttributes(kind))
		m.failedUnlocks.Add(ctx, 0, metric.WithAttributes(kind))
	}
	released := func(e redlock.Event) {
		m.hold.Record(ctx, e.Held.Seconds(), outcome(e.Err, lockKind(e.Name)))
	}
	return &redlock.Observer{
		Round: func(r redlock.Round) {
			m.round.Record(ctx, r.Took.Seconds(), outcome(r.Err, lockKind(r.Name), opKey.String(r.Op)))
		},
		Gained: func(e redlock.Event) {
			kind := metric.WithAttributes(lockKind(e.Name))
			m.wait.Record(ctx, e.Took.Seconds(), kind)
			m.held.Add(ctx, 1, kind)
		},
		Failed: m.countFailure,
		Ended: func(e redlock.Event) {
			kind := metric.WithAttributes(lockKind(e.Name))
			m.held.Add(ctx, -1, kind)
			if e.Err != nil && !errors.Is(e.Err, redlock.ErrLost) {
				m.failedUnlocks.Add(ctx, 1, kind)
			}
		},
		Freed: released,
		Lost: func(e redlock.Event) {
			released(e)
			m.lost.Add(ctx, 1, metric.WithAttributes(lockKind(e.Name)))
		},
	}
}

// countFailure measures a call that ended without its lock, unless the call was invalid.
func (m lockMetrics) countFailure(e redlock.Event) {
	err := e.Err
	switch {
	case errors.Is(err, redlock.ErrInvalid):
		return
	case errors.Is(err, context.Canceled): // it can match ErrNoQuorum although the nodes are healthy
		err = context.Canceled
	}
	m.failed.Record(context.Background(), e.Took.Seconds(), outcome(err, lockKind(e.Name)))
}
