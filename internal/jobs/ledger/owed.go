package ledger

import (
	"errors"
	"fmt"
	"time"
)

// ReportInterval is how often a replica repeats a report of owed ticks that has not changed.
const ReportInterval = 2 * time.Minute

// maxSilence is how long a replica with the job can leave owed ticks without a report.
const maxSilence = 2*ReportInterval + MaxQuietDelay

// UnattendedText explains Owed.Unattended.
const UnattendedText = "The job seems to be removed, or its replicas are down." +
	" Owed ticks run only if a replica has the job."

// MaxQuietDelay is how long a tick may be owed without an error before its job needs attention.
const MaxQuietDelay = time.Minute

// Where the last error of an owed tick arose. These are stored, and label a metric.
const (
	OwedByRun      = "run"
	OwedByDatabase = "database"
	OwedBySource   = "source"
	OwedByNodes    = "nodes"
)

var owedClauses = map[string]string{
	OwedByRun:      ", because runs fail",
	OwedByDatabase: ", because the database fails",
	OwedBySource:   ", because the source fails",
	OwedByNodes:    ", because of a fault of Redis",
}

// minBackoff and maxBackoff bound the time between two attempts of an owed tick.
const minBackoff, maxBackoff = 5 * time.Second, 5 * time.Minute

// Backoff returns the time between a failed attempt of an owed tick and the next.
func Backoff(attempt int) time.Duration {
	return min(minBackoff<<min(max(attempt-1, 0), 10), maxBackoff)
}

// These errors say why a job with a checkpoint refuses a manual run or a rerun.
var (
	ErrOwesEarlier = errors.New("an earlier tick is owed")
	ErrNotOwed     = errors.New("the tick is not owed")
)

// Owed describes the due ticks of a job that have not committed. It is zero if none is known.
type Owed struct {
	Oldest  time.Time
	Ticks   int
	AtLeast bool   // there may be more
	Cause   string // of the oldest tick's last error, or empty
	Err     string // that error, if it arose in a run

	Unattended bool // the job's row is deleted or invalid, or the reports have stopped
}

// Count returns a text such as "3 ticks".
func (o Owed) Count() string {
	text := fmt.Sprintf("%d tick", o.Ticks)
	if o.Ticks != 1 {
		text += "s"
	}
	if o.AtLeast {
		return "at least " + text
	}
	return text
}

// Because returns a clause about the cause that starts with a comma, or "".
func (o Owed) Because() string { return owedClauses[o.Cause] }

// Last returns the newest tick, apart from owed ticks that no replica has tried yet.
func (h *JobHistory) Last() (TickStatus, bool) {
	for _, t := range h.Ticks {
		if !t.IsUntried() {
			return t, true
		}
	}
	return TickStatus{}, false
}
