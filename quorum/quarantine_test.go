package quorum_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// TestNodesThatWaitForTheMaxTTLOfAnotherClientSaySo: one client with a large MaxTTL costs all others the
// votes of nodes whose memory is new.
func TestNodesThatWaitForTheMaxTTLOfAnotherClientSaySo(t *testing.T) {
	guarded(t, 1, func(l *lab) {
		l.acquire("a")
		time.Sleep(5 * time.Second)
		other := quorum.New([]quorum.Node{l.nodes[0]}, quorum.Settings{NodeTimeout: timeout,
			MaxTTL: time.Hour, DriftFactor: 0.01, Clock: clock.System{}, Guard: true})
		defer other.Close(context.Background())
		other.Survey(context.Background()) // it meets the node
		want := fmt.Sprintf("not voting for another 59m55s: new, restarted or flushed 5s ago, and"+
			" another client has MaxTTL 1h0m0s (yours: %v). Use the same MaxTTL everywhere", ttl)
		if out := l.acquire("a"); len(out.Errs) != 1 || out.Errs[0].Err.Error() != want {
			t.Errorf("an attempt: %v, want %s", out.Errs, want)
		}
		if got := l.Survey(context.Background())[0].Err; got == nil || got.Error() != want {
			t.Errorf("a survey: %v, want %s", got, want)
		}
	})
}
