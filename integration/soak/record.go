package main

import (
	"errors"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// The kinds of record.
const (
	kindReady   = "ready"   // the replica has started its scheduler
	kindClock   = "clock"   // its wall clock was set
	kindRun     = "run"     // a run started
	kindDone    = "done"    // a run finished without being canceled
	kindRefused = "refused" // Observer.Skipped was called: this replica does not run the tick
	kindMissed  = "missed"  // Observer.Missed was called
)

// The reasons why a replica does not run a tick.
const (
	skipped   = "skipped"
	taken     = "taken"
	undecided = "undecided"
	tooEarly  = "too early"
	tooLate   = "too late"
)

// How Observer.Missed can report a tick.
const (
	asMissed = "missed"
	asLost   = "lost"
)

// A record is one line of a replica's output. It is written at once, so it survives if the process
// is killed.
type record struct {
	Kind    string
	Replica string
	Job     string
	At      int64 // the tick's scheduled time, in Unix ms
	Token   uint64
	When    int64    // the replica's own wall clock, in Unix ms
	Why     string   // kindRefused, kindMissed: the reason
	Text    string   // kindRefused, kindMissed: the error
	Holder  string   // kindRefused: the replica that had the tick or the run lock
	Silent  []string // kindRefused: addresses of the nodes that did not vote
	Late    bool     // kindRun: it is a catch-up run
	Earlier int      // kindMissed: the number of earlier ticks that the report includes

	Ahead time.Duration // kindClock: the requested offset

	receivedAt  time.Time // by the machine's clock
	silentNodes []int     // Silent, as node indexes
}

// missedRecord returns the record for a call of Observer.Missed.
func missedRecord(e schedule.TickEvent) record {
	r := record{Kind: kindMissed, Job: e.Tick.Job, At: e.Tick.At.UnixMilli(), Why: asMissed,
		Earlier: e.Earlier, Text: e.Err.Error()}
	if errors.Is(e.Err, schedule.ErrTickLost) {
		r.Why = asLost
	}
	return r
}

// refusedRecord returns the record for a tick that this replica does not run because of err.
func refusedRecord(tick schedule.Tick, err error) record {
	r := record{Kind: kindRefused, Job: tick.Job, At: tick.At.UnixMilli(),
		Why: "for another reason", Text: err.Error()}
	for kind, why := range map[error]string{schedule.ErrTickTaken: taken,
		schedule.ErrTickUndecided: undecided, schedule.ErrTickTooEarly: tooEarly,
		schedule.ErrTickTooLate: tooLate} {
		if errors.Is(err, kind) {
			r.Why = why
		}
	}
	// No sentinel error separates a tick that another replica skipped from one that it ran.
	if errors.Is(err, schedule.ErrTickOverlap) ||
		(r.Why == taken && strings.Contains(r.Text, "skipped:")) {
		r.Why = skipped
	}
	if round, ok := errors.AsType[*redlock.RoundError](err); ok {
		r.Holder = round.Holder
		for _, node := range round.Errs {
			r.Silent = append(r.Silent, node.Node)
		}
	}
	return r
}
