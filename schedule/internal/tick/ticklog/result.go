package ticklog

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// A result is the end of a run, which only this replica knows until the nodes confirm it.
type result struct {
	job, outcome string
	at           time.Time
}

// SendingResult records the outcome of a run before it is sent to the nodes. Call settle with their
// answer. An unconfirmed result is logged then, or by Flush if the process stops first.
//
// Each tick gets a line of its own, because other replicas report each one as lost.
func (l *Log) SendingResult(job string, at time.Time, outcome string) (settle func(stored bool)) {
	r := &result{job: job, at: at, outcome: outcome}
	l.results.Store(r, nil)
	return func(stored bool) {
		if stored {
			l.results.Delete(r)
			return
		}
		l.logResult(r)
	}
}

// logResult logs an unconfirmed result once.
func (l *Log) logResult(r *result) {
	if _, pending := l.results.LoadAndDelete(r); pending {
		l.logger.Warn("schedule: the nodes have not confirmed a run's result",
			"job", safetext.Text(r.job), "at", r.at, "result", r.outcome,
			"advice", "if another replica reports this tick as lost or repeats it, trust this line")
	}
}

func (l *Log) flushResults() {
	for r := range l.results.Range {
		l.logResult(r.(*result))
	}
}

// SucceededAfterStop logs a task that has returned nil after a stop had ended its context. It is no
// warning, because the task may well have finished.
func (l *Log) SucceededAfterStop(job string, at time.Time) {
	l.logger.Info("schedule: task returned nil after its context had ended; the run counts as"+
		" succeeded", jobAttr(job), "at", at, "advice", "if the task stops early, return ctx.Err()")
}
