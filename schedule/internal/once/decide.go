package once

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

const (
	// minBackoff and maxBackoff bound the time between two attempts of a tick.
	minBackoff, maxBackoff = 5 * time.Second, 5 * time.Minute
	// maxClockLead is how early a tick may start by this machine's clock. Nodes with a wrong date
	// must not commit the ticks of the next year.
	maxClockLead = time.Minute
	// plainHeadStart is how long a delayed tick is left to replicas without checkpoints. They claim
	// it under another time, so the claims would not exclude each other.
	plainHeadStart = 5 * time.Second
)

// facts is what a replica knows about a job.
type facts struct {
	plan       plan
	checkpoint Checkpoint
	now        time.Time // by the nodes' clocks
	localNow   time.Time // by this machine's clock
	paused     bool
	attempts   attempts
	runs       []ledger.Run // oldest first; empty before the nodes are read
}

// An action is what a replica does next for a job.
type action uint8

const (
	rest        action = iota // no tick is due
	setNext                   // store the oldest tick as Next, so that it is owed after a restart
	adopt                     // move the checkpoint past ticks that ran without it
	awaitClock                // the nodes' clocks are far ahead of this machine's
	awaitResume               // the job is paused
	awaitPlain                // see plainHeadStart
	backOff                   // the last attempt was too recent
	run
)

// A decision is an action with its arguments.
type decision struct {
	action action
	at     time.Time  // the oldest tick that is not done
	to     Checkpoint // for setNext and adopt
}

// decide returns what to do next. It is pure.
func decide(f facts) decision {
	p, c := f.plan, f.checkpoint
	d := decision{action: run, at: p.oldest(c)}
	due, ran := p.due(d.at), f.ranPlain(d.at)
	switch {
	case d.at.Before(c.Next), !c.Next.After(c.Done) && !d.at.Equal(c.Next):
		// Next only falls until a tick commits, so replicas with two schedules do not fight over it.
		// The second case repairs a checkpoint that an operator has edited.
		d.action, d.to = setNext, Checkpoint{c.Done, d.at}
	case due.After(f.now):
		d.action = rest
	case due.Sub(f.localNow) > maxClockLead:
		d.action = awaitClock
	case f.paused:
		d.action = awaitResume
	case !ran.IsZero():
		d.action, d.to = adopt, p.past(ran)
	case p.delay > 0 && f.now.Sub(due) < plainHeadStart && len(f.runs) > 0 &&
		!f.runs[len(f.runs)-1].HasCheckpoint:
		d.action = awaitPlain
	case f.attempts.at.Equal(d.at) && f.now.Before(f.attempts.retryAt):
		d.action = backOff
	}
	return d
}

// started lists the statuses of a tick whose function may have been called.
var started = []ledger.Status{
	ledger.StatusDone, ledger.StatusFailed, ledger.StatusLost, ledger.StatusTaken,
}

// ranPlain returns how far replicas without checkpoints have run the ticks from the given one on,
// or the zero time. It stops before a tick that they are known not to have run. Ticks without a
// record may have been pruned, so they count as run if a later one has run.
func (f facts) ranPlain(from time.Time) (through time.Time) {
	for _, r := range f.runs {
		at := r.At
		if base := at.Add(-f.plan.delay); !r.HasCheckpoint && f.plan.isTick(base) {
			at = base // those replicas add the spread to the scheduled time
		}
		switch {
		case at.Before(from), r.Manual:
		case r.HasCheckpoint, r.Status == ledger.StatusSkipped:
			if at.Equal(from) || !through.IsZero() {
				return through
			}
		case slices.Contains(started, r.Status):
			through = at
		}
	}
	return through
}

// attempts is what a replica knows about the failed attempts of one tick, on all replicas.
type attempts struct {
	at      time.Time // the tick
	count   int
	token   uint64 // of the last one
	retryAt time.Time
}

// after adds an attempt that has ended. It ignores an attempt that it has already counted.
func (a attempts) after(number int, token uint64, ended time.Time) attempts {
	if token != a.token {
		a.count, a.token = max(a.count, number, 1), token
		a.retryAt = ended.Add(a.backoff())
	}
	return a
}

// backoff returns the time between the last attempt and the next. count must be positive.
func (a attempts) backoff() time.Duration { return min(minBackoff<<min(a.count-1, 10), maxBackoff) }
