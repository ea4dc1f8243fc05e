package otelquorumlock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// mostText is how many characters of an error a span gets. The SDK does not limit a status, and
// collectors refuse a batch that is too large as a whole.
const mostText = 2000

var errNoReturn = errors.New("the run panicked or ended its goroutine")

// Run wraps the function for Scheduler.Add. Each run becomes a trace with the root span "tick JOB",
// which is in the run's context. If the scheduler has the observer of Ticks, a child "claim JOB"
// shows how long it took to win the tick.
//
// The span has the status Error if the run returns an error, panics, or has lost its lock. Errors
// and panics go on to the scheduler unchanged. For nil it returns nil, which Add refuses.
func (t *Telemetry) Run(
	run func(context.Context, schedule.Tick) error,
) func(context.Context, schedule.Tick) error {
	if run == nil {
		return nil
	}
	return func(ctx context.Context, tick schedule.Tick) error {
		ctx, span := t.startSpan(ctx, tick)
		err := errNoReturn
		defer func() { t.endSpan(span, withLoss(ctx, err)) }()
		err = run(ctx, tick)
		return err
	}
}

func (t *Telemetry) startSpan(ctx context.Context, tick schedule.Tick) (context.Context, trace.Span) {
	now, job := time.Now(), distinctName(tick.Job)
	stored, _ := t.claims.Load(tick)
	claim, observed := stored.(time.Duration)
	began := trace.WithTimestamp(now.Add(-claim))
	ctx, span := t.tracer.Start(ctx, "tick "+job, trace.WithNewRoot(), began, trace.WithAttributes(
		jobName(tick),
		attribute.String("quorumlock.tick.at", tick.At.Format(time.RFC3339Nano)),
		attribute.Int("quorumlock.tick.attempt", tick.Attempt),
		attribute.Bool("quorumlock.tick.missed", tick.Missed),
		attribute.Bool("quorumlock.tick.manual", tick.Manual),
		attribute.Int64("quorumlock.lock.token", int64(tick.Token)),
	))
	if observed {
		_, child := t.tracer.Start(ctx, "claim "+job, began)
		child.End(trace.WithTimestamp(now))
	}
	return ctx, span
}

func (t *Telemetry) endSpan(span trace.Span, err error) {
	if err != nil {
		text := ""
		if !t.hideErrors {
			text = validText(fmt.Sprintf("%.*v", mostText, err)) // fmt survives a nil pointer
		}
		span.SetAttributes(errorType(err))
		span.SetStatus(codes.Error, text)
	}
	span.End()
}

// withLoss adds the loss of the run lock to err: to the scheduler such a run has failed, whatever
// it returns.
func withLoss(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); errors.Is(cause, redlock.ErrLost) && !matches(err, cause) {
		return errors.Join(err, cause)
	}
	return err
}
