package claim

import (
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

// Causes remembers why this replica last failed to start ticks of a job. A cause only explains a
// missed tick to the operator, so it does no harm if one of two concurrent updates is lost.
//
// The report of a missed tick names a cause only if the reporting replica has itself tried to start
// the tick. Causes never stores the error of a job's Source, because that error may hold secrets.
type Causes struct {
	latest        atomic.Pointer[causeNote]
	quorumFailure atomic.Pointer[QuorumFailure]
}

// A QuorumFailure is the last tick for which too few nodes voted. The nodes do not store it.
type QuorumFailure struct {
	At       time.Time
	Findings diagnosis.Findings // about the nodes that did not vote
}

type causeNote struct {
	ledger.CauseSpan
	ended bool // a tick has been decided since
}

// Note records why a try to start the tick with the given scheduled time has failed.
func (c *Causes) Note(at time.Time, cause ledger.Cause) {
	span := ledger.CauseSpan{Cause: cause, First: at.UnixMilli(), Last: at.UnixMilli()}
	// A span is a range of ticks that failed in a row for one cause. If 03:00 and 03:01 fail with
	// the same cause, the second failure extends the span. If 03:02 then runs, Decided marks the
	// span as ended, and a failure of 03:03 begins a new span.
	if old := c.latest.Load(); old != nil && old.Cause == cause && !old.ended {
		span.First = min(span.First, old.First)
		span.Last = max(span.Last, old.Last)
	}
	c.latest.Store(&causeNote{CauseSpan: span})
}

// NoteQuorumFailure remembers which nodes did not vote, if err says that too few nodes voted. The
// status page shows the remembered nodes beside the missed tick.
func (c *Causes) NoteQuorumFailure(at time.Time, err error) {
	if !lacksMajority(err) {
		return
	}
	c.quorumFailure.Store(&QuorumFailure{At: at, Findings: backend.Diagnose(err)})
	c.Note(at, ledger.CauseQuorum)
}

// QuorumFailure returns what NoteQuorumFailure has last remembered, or the zero value.
func (c *Causes) QuorumFailure() QuorumFailure {
	if failure := c.quorumFailure.Load(); failure != nil {
		return *failure
	}
	return QuorumFailure{}
}

// Decided records that a replica has taken a tick, so that a further failure starts a new span.
func (c *Causes) Decided() {
	if old := c.latest.Load(); old != nil && !old.ended {
		c.latest.CompareAndSwap(old, &causeNote{old.CauseSpan, true})
	}
}

// Latest returns the latest span, or the zero value.
func (c *Causes) Latest() ledger.CauseSpan {
	if note := c.latest.Load(); note != nil {
		return note.CauseSpan
	}
	return ledger.CauseSpan{}
}

// addTo returns the owner token of a late claim with the latest span, if there is one.
func (c *Causes) addTo(token string) string {
	if note := c.latest.Load(); note != nil {
		return note.AddTo(token)
	}
	return token
}
