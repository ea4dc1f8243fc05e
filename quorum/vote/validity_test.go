package vote_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

func drawSpan(t *rapid.T, name string) time.Duration {
	return time.Duration(rapid.Int64Range(0, int64(7*24*time.Hour)).Draw(t, name))
}

// This guards against the bug in SPSCommerce/redlock-py issue 3, where a sign error added the drift
// allowance instead of subtracting it.
func TestValidityIsTTLMinusElapsedMinusDrift(t *testing.T) {
	t.Parallel()
	if got, want := vote.Validity(time.Second, 100*time.Millisecond, 0.01),
		888*time.Millisecond; got != want {
		t.Errorf("TTL 1 s, elapsed 100 ms, drift 1%% and 2 ms: validity %v, want %v", got, want)
	}
	rapid.Check(t, func(t *rapid.T) {
		ttl, elapsed := drawSpan(t, "ttl"), drawSpan(t, "elapsed")
		factor := rapid.Float64Range(0, 0.5).Draw(t, "factor")
		more := drawSpan(t, "more")
		validity := vote.Validity(ttl, elapsed, factor)
		if limit := ttl - elapsed - time.Duration(float64(ttl)*factor); validity > limit {
			t.Fatalf("validity %v, above TTL - elapsed - drift, %v", validity, limit)
		}
		if validity > ttl {
			t.Fatalf("validity %v above the TTL of %v", validity, ttl)
		}
		if got := vote.Validity(ttl, elapsed+more, factor); got > validity {
			t.Fatalf("%v later the validity has grown from %v to %v", more, validity, got)
		}
		if got := vote.Validity(ttl, elapsed, factor+0.1); got > validity {
			t.Fatalf("with more drift the validity has grown from %v to %v", validity, got)
		}
	})
}

func TestClockThatWentBackGivesNoMoreThanTheTTL(t *testing.T) {
	t.Parallel()
	fresh := vote.Validity(time.Second, 0, 0.01)
	if got := vote.Validity(time.Second, -time.Hour, 0.01); got != fresh {
		t.Errorf("validity after -1 h is %v, want that of a fresh lock, %v", got, fresh)
	}
}
