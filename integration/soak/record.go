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
	isReady = "ready" // the replica takes part
	isClock = "clock" // its wall clock was set
	isRun   = "run"   // a run began
	isDone  = "done"  // and ended by itself
	isNo    = "no"    // a tick is not run there
	isTold  = "told"  // Observer.Missed was called
)

// The reasons of a replica that does not run a tick, in a word.
const (
	passedOver = "passed over"
	taken      = "taken"
	undecided  = "undecided"
	tooEarly   = "too early"
	tooLate    = "too late"
)

// What a tick is told as.
const (
	asMissed = "missed"
	asLost   = "lost"
)

// A record is one line that a replica writes, at once, so that what was written is there also when
// the process is killed.
type record struct {
	Kind    string
	Replica string
	Job     string
	At      int64 // the tick's instant, ms
	Token   uint64
	When    int64    // the replica's own wall clock, ms
	Why     string   // no, told: in a word
	Text    string   // no: the error
	Holder  string   // no: who was seen to have the tick, or the run lock
	Silent  []string // no: addresses of nodes that gave no vote
	Late    bool     // run: it catches up
	Earlier int      // told: how many ticks before it

	came   time.Time // when it was read, by the machine's clock
	silent []int     // the nodes' numbers
}

// telling is a record of a call of Observer.Missed.
func telling(e schedule.TickEvent) record {
	r := record{Kind: isTold, Job: e.Tick.Job, At: e.Tick.At.UnixMilli(), Why: asMissed, Earlier: e.Earlier}
	if errors.Is(e.Err, schedule.ErrTickLost) {
		r.Why = asLost
	}
	return r
}

// refusal is a record of a tick that is not run, for this error.
func refusal(tick schedule.Tick, err error) record {
	r := record{Kind: isNo, Job: tick.Job, At: tick.At.UnixMilli(), Why: "for another reason",
		Text: err.Error()}
	for kind, why := range map[error]string{schedule.ErrTickTaken: taken,
		schedule.ErrTickUndecided: undecided, schedule.ErrTickTooEarly: tooEarly,
		schedule.ErrTickTooLate: tooLate} {
		if errors.Is(err, kind) {
			r.Why = why
		}
	}
	if r.Why == taken && strings.Contains(r.Text, passedOver) {
		r.Why = passedOver
	}
	var round *redlock.RoundError
	if errors.As(err, &round) {
		r.Holder = round.Holder
		for _, node := range round.Errs {
			r.Silent = append(r.Silent, node.Node)
		}
	}
	return r
}
