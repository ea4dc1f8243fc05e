package takeover

import "time"

// A Role is what a replica is to one call.
type Role int

// The roles of a replica.
const (
	Standby     Role = iota // it lacks the lease, or has not read the marks yet
	Successor               // it leads, but the tick may have waited for that
	Established             // it already led when gocron asked
)

// A Verdict is the answer to a call.
type Verdict int

// The verdicts of Decide.
const (
	Wait   Verdict = iota // for a mark or the lease
	Refuse                // another replica may have run the tick
	Run                   // once the nodes have confirmed the lease
)

// An Age says how old the tick of a call can be.
type Age struct {
	Shared  time.Duration // the earliest due time, if it waited in the queue of all jobs
	Own     time.Duration // the earliest due time, if it waited in its job's own queue
	Delayed bool          // an earlier term's run, or a suspension, seems to have delayed the call
}

// Others says which ticks the other replicas can have run.
type Others struct {
	Marked time.Duration // their newest mark
	Lost   time.Duration // the nodes may have lost marks up to this time
}

// Decide answers a call. Two times that are at most guard apart may belong to the same tick.
func Decide(role Role, age Age, others Others, guard time.Duration) Verdict {
	marked, lost := others.Marked+guard, others.Lost+guard
	doubt := min(age.Shared, age.Own) <= max(marked, lost)
	if role == Established {
		// The full proof would cost a returning leader one tick of each job that it ran in its
		// earlier term. It doubts only the calls that such a run seems to have delayed.
		doubt = age.Shared <= marked || age.Delayed && (age.Own <= marked || age.Shared <= lost)
	}
	switch {
	case doubt:
		return Refuse
	case role == Standby:
		return Wait
	}
	return Run
}
