package redlock_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

func TestARefusalIsLoggedOnceEachTimeThatItBegins(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		var buffer logBuffer
		a := f.user(redlock.Config{Logger: slog.New(slog.NewTextHandler(&buffer, nil))})
		f.wantErr(a.Admit(f.Context()))
		for round := 1; round <= 20; round++ {
			for _, full := range []bool{true, true, false, false} {
				f.nodes[0].SetFull(full)
				a.Nodes(f.Context())
			}
			log, want := buffer.String(), min(round, 5) // a flapping node must not flood the log
			for _, text := range []string{"node not usable:", "out of memory; raise", "node recovered",
				"quorum restored"} {
				if got := strings.Count(log, text); got != want {
					f.Fatalf("got %q %d times, want %d:\n%s", text, got, want, log)
				}
			}
		}
	})
}

func TestRealFullMinorityIsLoggedAlthoughNoCallFails(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	var log logBuffer
	c := f.admitted(redlock.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	f.do(upTo(1), "CONFIG", "SET", "maxmemory", 1)
	waitUntil(t, "the log has the remedy", func() bool {
		f.mustUnlock(f.lockWithin(time.Minute, c, "k"))
		return strings.Contains(log.String(), "raise the server's maxmemory")
	})
	f.do(upTo(1), "CONFIG", "SET", "maxmemory", 0)
	waitUntil(t, "the log has the recovery", func() bool {
		return strings.Contains(log.String(), "node recovered")
	})
}
