package quorum

import (
	"context"
	"runtime"
	"time"
	"weak"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// A node whose memory is new votes from a moment that counts from its first contact. So the contact
// must not wait until somebody needs a vote. The connection that tells of a restart is a subscription:
// the only one over which a node, or the end of it, is heard without a question.

const (
	// A memory can change without a break: by FLUSHALL, or behind a proxy. So the node is admitted
	// again after MaxTTL at the latest, but within these limits.
	attendLeast = redisnode.PingEvery / 2
	attendMost  = 2 * redisnode.PingEvery
	// attendSoon is the pause if the node could not be admitted, for example because it still reads
	// its data.
	attendSoon = time.Second
)

// A contact is what a sender needs to attend its node. Guarded by sender.mu.
type contact struct {
	listener Listener
	timer    *time.Timer     // of the next visit; nil: the node is not attended
	over     context.Context // ends with the sender
	end      context.CancelFunc
	out      bool // a visit is under way
	again    bool // and there was news meanwhile
}

// Attend keeps a steady contact with each node, until the engine is closed or nobody refers to it any
// more. So a restart is noticed, and the wait of the new memory begins, also while nobody wants a
// vote. It does not block. Call it once.
func (e *Engine) Attend() {
	var listeners []Listener
	for _, s := range e.senders {
		listeners = append(listeners, s.attend())
	}
	if e.Connects() { // nodes in memory have no goroutines that would have to end
		runtime.AddCleanup(e, func(all []Listener) {
			for _, s := range all {
				s.Close()
			}
		}, listeners)
	}
}

// attend begins the contact. The listener and the timer know the sender only weakly, so that they do not
// keep a client in memory that was never closed.
func (s *sender) attend() Listener {
	self := weak.Make(s)
	listener := s.node.Listen(func(h Heard) {
		if s := self.Value(); s != nil {
			s.news(h)
		}
	})
	s.mu.Lock()
	c := &s.contact
	c.listener = listener
	c.over, c.end = context.WithCancel(context.Background())
	c.timer = time.AfterFunc(s.visitsAfter(), func() {
		if s := self.Value(); s != nil {
			s.visit()
		}
	})
	if !s.engine.Connects() {
		c.timer.Stop()
	}
	s.mu.Unlock()
	listener.Subscribe(s.engine.waiterChannel(""))
	return listener
}

// visitsAfter is the time until the next visit. All nodes get theirs together, in step with the pings of
// the subscriptions: waking up costs an idle process more than its messages do.
func (s *sender) visitsAfter() time.Duration {
	every := min(max(s.engine.set.MaxTTL, attendLeast), attendMost).Truncate(attendLeast)
	return every - s.engine.moment(time.Now())%every
}

// news is called when the connection broke, or is there (again): then another server may answer. Nodes
// in memory hear nothing before a break. A test that has the next reply lost means that of its own call.
func (s *sender) news(h Heard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed && (h.Kind == Broken || s.engine.Connects()) {
		s.facts.due, s.guard.rest = true, rest{}
		go s.visit() // not by the timer: see clock.Ahead
	}
}

// visit has the node admitted. If it does not answer, it counts as failing, and the first probe that
// is answered does the same.
func (s *sender) visit() {
	s.mu.Lock()
	c := &s.contact
	if c.again = c.out; s.closed || c.out {
		s.mu.Unlock()
		return
	}
	c.out = true
	s.mu.Unlock()

	refusal, err := s.tryVisit()

	s.mu.Lock()
	var dropped []*request
	began := false
	if err != nil {
		dropped, began = s.fail(err)
	}
	switch {
	case s.closed:
	case c.again:
		go s.visit()
	case !s.engine.Connects(): // in tests with nodes in memory, time stands still if nothing happens
	case refusal != nil:
		c.timer.Reset(attendSoon)
	default:
		c.timer.Reset(s.visitsAfter())
	}
	c.out, c.again = false, false
	s.checkIdle()
	s.mu.Unlock()
	s.tell(dropped, answer{err: err, unsent: true})
	if began {
		s.trouble(s.index, err)
	}
}

func (s *sender) tryVisit() (refusal, err error) {
	if s.isFailing() {
		s.probeNode()
		return nil, nil
	}
	if refusal := s.asked(); refusal != nil {
		return refusal, nil
	}
	ctx, cancel := context.WithTimeout(s.contact.over, introductions*s.timeout)
	defer cancel()
	refusal, err = s.meetAnew(ctx, "")
	for first := true; triesAgain(ctx, err, first); first = false { // other connections may have broken, too
		refusal, err = s.meetAnew(ctx, "")
	}
	if err == nil {
		s.rest(refusal)
	}
	return refusal, err
}

// leave ends the contact. Called with sender.mu held.
func (c *contact) leave() {
	if c.timer != nil {
		c.timer.Stop()
		c.listener.Close()
		c.end()
	}
}
