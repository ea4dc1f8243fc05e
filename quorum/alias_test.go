package quorum_test

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// No code of the library uses the deprecated names any more, but released programs may.
func TestDeprecatedNamesStillWork(t *testing.T) {
	t.Parallel()
	for call, c := range map[string]struct{ got, want any }{
		"Majority":   {quorum.Majority(5), 3},
		"Drift":      {quorum.Drift(time.Second, 0.01), 12 * time.Millisecond},
		"Validity":   {quorum.Validity(time.Second, 100*time.Millisecond, 0.01), 888 * time.Millisecond},
		"Identity":   {quorum.Identity(quorum.NewToken("web-1")), "web-1"},
		"DecideHold": {quorum.DecideHold(quorum.Tally{Ours: 2}, 2), quorum.HoldKept},
		"CheckAddr":  {quorum.CheckAddr("127.0.0.1:port") != nil, true},
		"SameAddr":   {quorum.SameAddr("127.0.0.1:6379", "redis://127.0.0.1:6379"), true},
		"AddrName":   {quorum.AddrName("127.0.0.1:6379"), "127.0.0.1:6379"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %v, want %v", call, c.got, c.want)
		}
	}
}
