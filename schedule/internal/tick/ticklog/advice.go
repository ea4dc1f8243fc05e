package ticklog

import (
	"log/slog"
	"sync"
	"time"
)

// maxAdvised is how many jobs one message names at most in an hour.
const maxAdvised = 100

// An Adviser warns of likely mistakes in jobs. Its methods may be called concurrently.
type Adviser struct {
	logger *slog.Logger

	mu      sync.Mutex          // guards advised
	advised map[string]*advised // by message
}

// advised holds the jobs that a message has named.
type advised struct {
	jobs  map[string]bool
	since time.Time
}

// NewAdviser returns an Adviser that writes to logger.
func NewAdviser(logger *slog.Logger) *Adviser {
	return &Adviser{logger: logger, advised: make(map[string]*advised)}
}

// Warn logs a message about a job, unless it has done so before.
func (a *Adviser) Warn(message, job, advice string) {
	if a.isNew(message, shownName(job)) {
		a.logger.Warn(message, jobAttr(job), "advice", advice)
	}
}

// WarnOfEach is like Warn, but logs the message again for each new advice.
func (a *Adviser) WarnOfEach(message, job, advice string) {
	if a.isNew(message, shownName(job)+"\n"+advice) {
		a.logger.Warn(message, jobAttr(job), "advice", advice)
	}
}

func (a *Adviser) isNew(message, job string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	named := a.advised[message]
	expired := named != nil && len(named.jobs) == maxAdvised && time.Since(named.since) > time.Hour
	if named == nil || expired {
		named = &advised{jobs: make(map[string]bool), since: time.Now()}
		a.advised[message] = named
	}
	if named.jobs[job] || len(named.jobs) == maxAdvised {
		return false
	}
	named.jobs[job] = true
	return true
}
