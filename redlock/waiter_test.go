package redlock

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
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
