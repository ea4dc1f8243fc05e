package quorum_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
)

// An attempt ends with the third refusal, when two nodes have not answered yet.
func TestOnlyLateGrantsAreGivenBack(t *testing.T) {
	inBubble(t, 5, func(l *lab) {
		time.Sleep(time.Millisecond)
		before := l.nodes[3].Count("release")
		for i, n := range l.nodes {
			n.Faults().DelayReplies(fakenode.Fixed(time.Duration(i+1) * time.Millisecond))
			if i < 4 {
				n.Set("k", "rival", ttl)
			}
		}
		out := l.Acquire(l.t.Context(), quorum.Claim{Name: "k", Token: quorum.NewToken("late"), TTL: ttl,
			Until: time.Now().Add(time.Second)})
		if out.Verdict != quorum.Held {
			t.Fatalf("%v, want held", out.Verdict)
		}
		time.Sleep(ttl / 2)
		if got := l.nodes[3].Count("release") - before; got != 0 {
			t.Errorf("%d releases at a node that refused, want none", got)
		}
		if holder, held := l.nodes[4].Get("k"); held {
			t.Errorf("the node that granted still has the key of %q", holder)
		}
	})
}
