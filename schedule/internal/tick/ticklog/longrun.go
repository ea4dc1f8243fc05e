package ticklog

import "time"

// hangAdvice replaces the usual advice for a skipped tick, once a run has lasted for several ticks.
const hangAdvice = "if a run hangs, use quorumlock cancel; if it goes on, restart its replica"

// A longRunError marks the reason of a tick that such a run has kept from starting.
type longRunError struct {
	error
	job string
}

func (e longRunError) Unwrap() error { return e.error }

// SkippedByLongRun is like NotRun, for a tick whose job's run has lasted for several ticks.
func (l *Log) SkippedByLongRun(job string, at time.Time, err error) {
	l.skipped.add(job, at, at, 1, longRunError{err, job})
}
