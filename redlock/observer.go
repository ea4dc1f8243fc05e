package redlock

import (
	"errors"
	"time"
)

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
//
// A recovery means that the node answers again. After a restart it votes only when its quarantine
// ends, by default 10 s later. Before you stop the next node, wait until Client.Nodes reports that
// this one votes.
type Observer struct {
	Round  func(Round)      // a request to the nodes was decided
	Gained func(Event)      // a lock was won; not for Resume
	Lost   func(Event)      // a held lock was lost; Err says why
	Freed  func(Event)      // a held lock was released; not for a failed Unlock or Detach
	Node   func(NodeChange) // a node started to fail, or recovered

	// Failed is called once for each call that ends without its lock, such as TryLock, Lock, Do or
	// Resume. Err is the error that the call returns, which may be ErrInvalid or ErrClosed. A call
	// with several names fails once, and Name is the one that Err is about.
	Failed func(Event)

	// Ended is called once for each call of Gained, so their difference is the number of held
	// locks. Err is nil if the lock was released or detached, and matches ErrLost if it was lost.
	// Any other Err means that too few nodes confirmed the release by Unlock or Close. A retry of
	// Unlock is not reported again. A lock from Resume is reported only to Lost and Freed.
	Ended func(Event)
}

// A Round is one decided request to the nodes. If several calls of TryLock share a request, each of
// them reports a Round.
type Round struct {
	Op, Name     string // "lock", "extend", "unlock"
	Votes, Nodes int
	Took         time.Duration // until the decision; nodes may have answered later
	Err          error         // nil: it reached its quorum
}

// An Event is a change of one lock, or a call that did not get it.
type Event struct {
	Name  string
	Token uint64        // fencing token; 0 for Failed
	Held  time.Duration // Lost, Freed, Ended: how long it had been held
	Took  time.Duration // Gained, Failed: time from the call until the lock was won or refused
	Err   error         // Lost: matches ErrLost; Failed, Ended: see Observer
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

// reportFailure reports a call to Observer.Failed, unless err is nil. It returns err. If err is
// about a lock, the name of that lock replaces name.
func (c *Client) reportFailure(name string, calledAt time.Time, err error) error {
	if err == nil || c == nil || c.cfg.Observer == nil || c.cfg.Observer.Failed == nil {
		return err
	}
	if round, ok := errors.AsType[*RoundError](err); ok {
		name = round.Name
	}
	c.cfg.Observer.Failed(Event{Name: name, Took: time.Since(calledAt), Err: err})
	return err
}

// reportEnd reports the lock to Observer.Ended, if that is still due. Called without l.mu.
func (l *Lock) reportEnd(held time.Duration, err error) {
	if o := l.client.cfg.Observer; o != nil && o.Ended != nil && l.endIsDue.Swap(false) {
		o.Ended(Event{Name: l.name, Token: l.fencing, Held: held, Err: err})
	}
}
