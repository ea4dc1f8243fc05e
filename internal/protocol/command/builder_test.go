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

// Claims for the same scheduled time share a call, whatever was built between them. So do commits.
func TestWhichTicksShareACall(t *testing.T) {
	t.Parallel()
	b := NewBuilder("", time.Minute)
	claim := func(tick int64, retention time.Duration, leave bool) *script.Command {
		var buf AcquireBuffer
		b.AsClaim(&buf, time.Second, tick, retention, leave)
		return &buf.Command
	}
	firstClaim := claim(1000, time.Hour, false)
	for name, other := range map[string]*script.Command{
		"scheduled time": claim(2000, time.Hour, false),
		"mode":           claim(1000, time.Hour, true),
		"retention":      claim(1000, 2*time.Hour, false),
	} {
		if other.SharesWith(firstClaim) {
			t.Errorf("claims with a different %s share a call", name)
		}
	}
	if !claim(1000, time.Hour, false).SharesWith(firstClaim) {
		t.Error("two claims for one scheduled time do not share a call")
	}

	commit := func(name string, tick int64, state string) *script.Command {
		return b.Commit(name, "", 0, CommitParams{Tick: tick, State: state})
	}
	first := commit("a", 1000, "run")
	if commit("a", 1000, "skip").SharesWith(first) || commit("a", 2000, "run").SharesWith(first) {
		t.Error("commits with a different state or scheduled time share a call")
	}
	if !commit("b", 1000, "run").SharesWith(first) {
		t.Error("two commits for one scheduled time do not share a call")
	}
}
