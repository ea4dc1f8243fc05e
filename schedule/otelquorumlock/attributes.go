package otelquorumlock

import (
	"context"
	"errors"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// The attributes of metrics. The last three are from OpenTelemetry's semantic conventions.
const (
	jobKey     = attribute.Key("quorumlock.job.name")
	kindKey    = attribute.Key("quorumlock.lock.kind")
	opKey      = attribute.Key("quorumlock.round.op")
	errorKey   = attribute.Key("error.type")
	addressKey = attribute.Key("server.address")
	portKey    = attribute.Key("server.port")
)

// The kinds of locks. A run lock is held as long as a job takes and a lease for days, so they would
// spoil the figures of the application's own locks.
var (
	userLock    = kindKey.String("user")
	runLock     = kindKey.String("run")
	leaderLease = kindKey.String("leader")
)

// lockKind tells the kind by the name. Applications cannot use names that begin with "ql:".
func lockKind(name string) attribute.KeyValue {
	switch {
	case strings.HasPrefix(name, "ql:lead:"):
		return leaderLease
	case strings.HasPrefix(name, "ql:"):
		return runLock
	}
	return userLock
}

// errorTypes are the values of error.type. An error may match several; the first says the most.
var errorTypes = []struct {
	err  error
	name string
}{
	{schedule.ErrTickMissed, "missed"},
	{schedule.ErrTickLost, "lost"},
	{schedule.ErrTickOverlap, "overlap"},
	{schedule.ErrTickTooEarly, "too_early"},
	{schedule.ErrTickTooLate, "too_late"},
	{redlock.ErrLost, "lost"},
	{redlock.ErrClosed, "closed"},
	{schedule.ErrTickUndecided, "undecided"},
	{redlock.ErrNotHeld, "not_held"},
	{redlock.ErrHeld, "held"},
	{redlock.ErrNoQuorum, "no_quorum"},
	{context.DeadlineExceeded, "timeout"},
	{context.Canceled, "canceled"},
}

func errorType(err error) attribute.KeyValue {
	for _, known := range errorTypes {
		if matches(err, known.err) {
			return errorKey.String(known.name)
		}
	}
	return errorKey.String("_OTHER") // the conventions' value for all the rest
}

// matches is errors.Is for the errors of runs: Unwrap panics if such an error is a nil pointer.
func matches(err, target error) bool {
	defer func() { _ = recover() }()
	return errors.Is(err, target)
}

// outcome returns attrs, with error.type if err is not nil.
func outcome(err error, attrs ...attribute.KeyValue) metric.MeasurementOption {
	if err != nil {
		attrs = append(attrs, errorType(err))
	}
	return metric.WithAttributeSet(attribute.NewSet(attrs...))
}

func jobName(tick schedule.Tick) attribute.KeyValue { return jobKey.String(distinctName(tick.Job)) }

// validText replaces what is not UTF-8. One such byte would make an exporter drop a whole batch.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }
