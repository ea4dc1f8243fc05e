package redlock

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/window"
)

// Lock takes the lock and waits for it until ctx ends. It also waits while too few nodes are up or
// vote; a line in the log says why. A release wakes whoever has waited longest, in any process; a
// client that asks at that very moment may still get the lock first. If the holder died, Lock wakes
// when its keys expire.
//
// On failure nothing is held. If ctx ended while it waited, the error matches the error of ctx, and
// also ErrHeld or ErrNoQuorum, whichever the nodes answered last. If ctx had ended before the call,
// it matches the error of ctx alone. Other errors: ErrInvalid, ErrClosed.
func (c *Client) Lock(ctx context.Context, name string, opts ...LockOption) (*Lock, error) {
	o, err := c.options(opts)
	if err != nil {
		return nil, during("lock", name, err)
	}
	if err := c.begin(ctx, "lock", name); err != nil {
		return nil, err
	}
	defer c.calls.Done()
	return c.waitFor(ctx, name, o)
}

// waitFor is Lock without its checks.
func (c *Client) waitFor(ctx context.Context, name string, o lockOptions) (*Lock, error) {
	called := time.Now()
	place := c.lines.join(name)
	defer c.lines.leave(name, place)
	if place.turn != nil {
		select {
		case <-place.turn:
		case <-ctx.Done():
			return nil, c.gaveUp(ctx, name, c.lines.last(name))
		case <-c.done:
			return nil, c.gaveUp(ctx, name, nil)
		}
	}
	w := waiter{client: c, name: name, called: called, sub: c.engine.Resubscribe(name, called)}
	won := false
	defer func() { w.close(won) }()
	for {
		l, err := c.inTurn(ctx, name, window.Wait{}, func() (*Lock, error) {
			return c.try(ctx, name, o, &w, called, time.Now().Add(c.tryTakes(o)))
		})
		if won = err == nil; won {
			return l, nil
		}
		var round *RoundError
		switch {
		case !errors.As(err, &round) || errors.Is(err, ErrClosed):
			return nil, err
		case ctx.Err() != nil:
			if said := c.lines.last(name); said != nil && errors.Is(round, ctx.Err()) {
				round = said // an attempt that was cut short is no answer
			}
			return nil, c.gaveUp(ctx, name, round)
		}
		c.lines.told(name, round)
		if !w.wait(ctx, round) {
			return nil, c.gaveUp(ctx, name, round)
		}
	}
}

// gaveUp is the error of a wait that ctx or Close has ended. last is the last answer of the nodes.
func (c *Client) gaveUp(ctx context.Context, name string, last *RoundError) error {
	select {
	case <-c.done:
		return &RoundError{Op: "lock", Name: name, kinds: []error{ErrClosed}}
	default:
	}
	e := c.roundError("lock", name, nil)
	kind := ErrNoQuorum
	if last != nil {
		*e = *last
		if errors.Is(last, ErrHeld) {
			kind = ErrHeld
		}
	} else {
		e.detail = "the context ended before the nodes were asked"
	}
	e.kinds = []error{kind, ctx.Err()}
	return e
}

// lines are the calls of Lock in this process that wait, a line for each name. The first in a line
// asks the nodes; the others wait behind it, first come, first served. A line exists as long as
// somebody stands in it.
type lines struct {
	mu     sync.Mutex
	byName map[string]*line
}

// spareLines are empty lines, to be used again.
var spareLines = sync.Pool{New: func() any { return new(line) }}

type line struct {
	first, last *place
	length      int
	told        *RoundError // the last answer to the first in the line

	room place // memory for the first, who usually is alone
}

type place struct {
	turn          chan struct{} // closed when it becomes the first; nil: it was from the beginning
	before, after *place
}

// join takes a place at the end of the line for name.
func (s *lines) join(name string) *place {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName == nil {
		s.byName = make(map[string]*line)
	}
	l := s.byName[name]
	if l == nil {
		l = spareLines.Get().(*line)
		l.first, l.last, l.length = &l.room, &l.room, 1
		s.byName[name] = l
		return l.first
	}
	p := &place{turn: make(chan struct{}), before: l.last}
	l.last.after, l.last = p, p
	l.length++
	return p
}

// leave gives up a place, at the front or behind.
func (s *lines) leave(name string, p *place) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.byName[name]
	l.length--
	before, after := p.before, p.after
	p.before, p.after = nil, nil // else each place would keep all later ones, as long as the line exists
	if after == nil {
		l.last = before
	} else {
		after.before = before
	}
	if before != nil {
		before.after = after
		return
	}
	if l.first = after; after != nil {
		close(after.turn)
		return
	}
	delete(s.byName, name)
	*l = line{}
	spareLines.Put(l)
}

// told keeps the last answer of the nodes. A call further back in the line returns it if its
// context ends before it could ask.
func (s *lines) told(name string, err *RoundError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.byName[name]; l != nil {
		l.told = err
	}
}

func (s *lines) last(name string) *RoundError {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.byName[name]; l != nil {
		return l.told
	}
	return nil
}

// length returns how many calls stand in the line for name.
func (s *lines) length(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.byName[name]; l != nil {
		return l.length
	}
	return 0
}
