package command

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// Acquires share a call if they differ only in the lock, even if an acquire with another TTL was
// built between them.
func TestWhichAcquiresShareACall(t *testing.T) {
	t.Parallel()
	b := NewBuilder("", time.Minute)
	token, proposed := "ql1:me/1", uint64(7)
	acquire := func(name string, ttl time.Duration) *script.Command {
		return b.Acquire(new(AcquireBuffer), name, &token, ttl, &proposed)
	}
	first := acquire("a", time.Second)
	long := acquire("a", 2*time.Second)
	second := acquire("b", time.Second)
	b.ObserveMaxTTL(time.Hour)
	later := acquire("b", time.Second)
	for _, tc := range []struct {
		name         string
		other        *script.Command
		share        bool
		ttl, largest string // of other
	}{
		{"another lock", second, true, "1000", "60000"},
		{"another TTL", long, false, "2000", "60000"},
		{"a larger MaxTTL was reported in between", later, false, "1000", "3600000"},
	} {
		if got := first.SharesWith(tc.other); got != tc.share {
			t.Errorf("%s: share a call: got %t, want %t", tc.name, got, tc.share)
		}
		args := tc.other.Words()
		if ttl, largest := args[5], args[11]; ttl != tc.ttl || largest != tc.largest {
			t.Errorf("%s: got a TTL of %s and a largest MaxTTL of %s, want %s and %s",
				tc.name, ttl, largest, tc.ttl, tc.largest)
		}
	}
}
