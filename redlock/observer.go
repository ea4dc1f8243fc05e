package redlock

import "time"

// An Observer has callbacks for metrics and logs. Any field may be nil.
//
// The callbacks run synchronously and concurrently, some on goroutines that also deliver the nodes'
// answers. They must return quickly and must not call the client. A slow callback delays other
// calls but never hides a loss, because the context of a lost lock ends before any callback runs. A
// panic in a callback ends the process, or reaches the caller of the method that caused it. If that
// method was taking locks, it releases them without another callback.
//
// If a node fails and recovers more than five times in quick succession, Node gets only its last
// failure and recovery of every 10 s, as the log does.
type Observer struct {
	Round  func(Round)      // a request to the nodes was decided
	Gained func(Event)      // a lock was won
	Lost   func(Event)      // a held lock was lost; Err says why
	Freed  func(Event)      // a held lock was released; not for a failed Unlock or Detach
	Node   func(NodeChange) // a node started to fail, or recovered
}

// A Round is one decided request to the nodes. If several calls of TryLock share a request, each of
// them reports a Round.
type Round struct {
	Op, Name     string // "lock", "extend", "unlock"
	Votes, Nodes int
	Took         time.Duration // until the decision; nodes may have answered later
	Err          error         // nil: it reached its quorum
}

// An Event is a change of one lock.
type Event struct {
	Name  string
	Token uint64        // fencing token
	Held  time.Duration // Lost, Freed: how long it had been held
	Took  time.Duration // Gained: time from the call until the lock was won
	Err   error         // Lost: matches ErrLost
}

// A NodeChange reports that a node has started to fail or, if Err is nil, has recovered.
type NodeChange struct {
	Node string
	Err  error
}

func (o *Observer) round(r Round) {
	if o != nil && o.Round != nil {
		o.Round(r)
	}
}

func (o *Observer) gained(e Event) {
	if o != nil && o.Gained != nil {
		o.Gained(e)
	}
}

func (o *Observer) lost(e Event) {
	if o != nil && o.Lost != nil {
		o.Lost(e)
	}
}

func (o *Observer) freed(e Event) {
	if o != nil && o.Freed != nil {
		o.Freed(e)
	}
}

func (o *Observer) node(c NodeChange) {
	if o != nil && o.Node != nil {
		o.Node(c)
	}
}
