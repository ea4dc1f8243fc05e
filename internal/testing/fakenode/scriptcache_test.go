package fakenode_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

func TestAFlushedScriptCostsOneMoreRoundTrip(t *testing.T) {
	inBubble(t, func(f *fixture) {
		const trip = 10 * time.Millisecond
		f.Faults().DelayReplies(fakenode.Fixed(trip))
		f.FlushScripts()
		f.wantReplies("+", 2*trip, acquire(mine))
		f.wantReplies("-+", 2*trip, acquire(theirs), extend(mine))
		f.wantReplies("-+", trip, acquire(theirs), extend(mine))
	})
}

func TestAFailedSecondRoundTripLeavesTheRepliesOfTheFirst(t *testing.T) {
	inBubble(t, func(f *fixture) {
		f.FlushScripts()
		f.wantReplies("+", 0, acquire(mine))
		isFirst := fakenode.Next(1)
		f.Faults().LoseReplies(func() bool { return !isFirst() })
		if got, err := f.send(f.Node, extend(mine), acquire(theirs)); got != "e-" || err == nil {
			f.Errorf(`got %q, %v; want "e-" and an error`, got, err)
		}
	})
}
