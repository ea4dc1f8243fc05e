package redlock

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

func TestAStandbyWaitsForAnEarlierWaitersWholeHeadStart(t *testing.T) {
	t.Parallel()
	const headStart = 50 * time.Millisecond
	w := waiter{askEarlyBy: 10 * time.Millisecond,
		lastOutcome: quorum.Outcome{Verdict: vote.Held, Holder: script.EarlierWaiter}}
	if got := w.nextDelay(&RoundError{Remaining: headStart, kinds: []error{ErrHeld}}); got < headStart {
		t.Errorf("got a delay of %v, want at least %v", got, headStart)
	}
}

func TestAWaiterThatRejoinsAtTheFrontGetsItsOwnHeadStart(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	first := yield{at: time.Now(), ahead: 2, headStart: 40 * ms}
	for name, c := range map[string]struct {
		ahead     int
		headStart time.Duration
		stalled   bool
	}{
		"the first waiter is silent":     {ahead: 2, headStart: 46 * ms, stalled: true},
		"it has had its turn":            {ahead: 1, headStart: 40 * ms},
		"an earlier waiter has rejoined": {ahead: 2, headStart: 146 * ms},
	} {
		second := yield{at: first.at.Add(46 * ms), ahead: c.ahead, headStart: c.headStart}
		if got := second.repeats(first); got != c.stalled {
			t.Errorf("%s: got stalled = %v, want %v", name, got, c.stalled)
		}
	}
}
