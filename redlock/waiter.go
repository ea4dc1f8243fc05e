package redlock

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

const (
	// leastPause and mostPause are the times between two tries while there is no quorum.
	leastPause = 20 * time.Millisecond
	mostPause  = 500 * time.Millisecond
	// leastHeld and mostHeld are the same while another holds the lock, and nobody calls.
	leastHeld = time.Second
	mostHeld  = 15 * time.Second
	// leastUnheard is instead of leastHeld if a client of another library holds the lock, because
	// it tells nobody of its release.
	leastUnheard = 100 * time.Millisecond
	// oneAfterAnother is how long a client leaves, when the holder's keys expire, to each one that
	// has waited for longer. If 100 ask at once, a busy processor answers none of them in time.
	oneAfterAnother = 2 * time.Millisecond
)

// A waiter decides when the first in a line asks the nodes again: when they call it, and otherwise
// by a timer.
type waiter struct {
	client *Client
	name   string
	called time.Time // since when it waits
	sub    *quorum.Subscription
	out    quorum.Outcome // of the last attempt
	gone   string         // who did not come, so that it is to ask now; see quorum.Claim
	pause  time.Duration  // the last one
	held   bool           // at the last try
	rival  string         // who had the lock then
}

// acquire makes an attempt. If there is a waiter, a refusal gives it a place in the queue.
func (c *Client) acquire(ctx context.Context, w *waiter, claim quorum.Claim) quorum.Outcome {
	if w == nil {
		return c.engine.Acquire(ctx, claim)
	}
	claim.Subscription, claim.Gone = w.sub, w.gone
	w.out = c.engine.Acquire(ctx, claim)
	return w.out
}

// close ends the wait. The subscription stays if the waiter has won or somebody stands behind it.
func (w *waiter) close(won bool) {
	switch {
	case w.sub == nil:
	case won || w.client.lines.length(w.name) > 1:
		w.sub.Close()
	default:
		w.sub.GiveUp()
	}
}

// wait returns true when it is time to ask for the lock again, and false when ctx or the client has
// ended. last is the last answer of the nodes.
func (w *waiter) wait(ctx context.Context, last *RoundError) bool {
	w.client.sayOwn(last, w.called)
	d := w.next(last)
	var ready <-chan struct{}
	if w.held && w.sub == nil {
		// Listen, and ask once more: the lock may be freed between the refusal and the moment from
		// which releases are heard. That also gives the client its place in the queue.
		w.sub = w.client.engine.Listen(w.name, w.called)
		ready, d = w.sub.Ready(), min(d, w.client.cfg.NodeTimeout)
	}
	var freed <-chan string
	if w.sub != nil {
		freed = w.sub.Freed()
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ready:
		w.gone, w.pause = "", 0
	case w.gone = <-freed:
		w.pause = 0
	case <-timer.C:
		// The lock may have been freed, and who was called did not come. Then it has to leave the
		// queue, or the next release calls it again.
		w.gone = quorum.Anybody
	case <-ctx.Done():
		return false
	case <-w.client.done:
		return false
	}
	return true
}

// next returns when to try again if nobody calls: when enough of the holder's keys have expired, or
// after a pause that grows. While the lock is held the pause is random, because others can free it
// and take it again in a steady rhythm.
func (w *waiter) next(last *RoundError) time.Duration {
	least, most := leastPause, mostPause
	held := errors.Is(last, ErrHeld)
	if held {
		least, most = leastHeld, mostHeld
		if quorum.Identity(w.out.Holder) == w.out.Holder { // of another library
			least = leastUnheard
		}
	}
	if held != w.held || least == leastUnheard && w.out.Holder != w.rival {
		w.pause = 0
	}
	w.held, w.rival = held, w.out.Holder
	w.pause = min(max(2*w.pause, least), most)
	switch {
	case held:
	case last.waits: // else Remaining is a rival's, and nobody must be told to say Admit
		w.client.sayWaits(w.name, last.Remaining)
	case w.pause == mostPause && w.out.Verdict != quorum.Split: // it has been so for more than half a second
		w.client.sayNoQuorum(last)
	}
	d := w.pause
	if held {
		d -= rand.N(d / 4)
	}
	if last.Remaining > 0 || held {
		// Held with nothing left: the key ends within this millisecond. Without an end it has more
		// left than can be added to.
		d = min(d, last.Remaining) + time.Millisecond + time.Duration(w.out.Before)*oneAfterAnother
	}
	return d
}
