package redlock_test

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestARefusalIsLoggedOnceEachTimeThatItBegins(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var buffer fixture.LogBuffer
		a := f.User(redlock.Config{Logger: slog.New(slog.NewTextHandler(&buffer, nil))})
		f.WantErr(a.Admit(f.Context()))
		for round := 1; round <= 20; round++ {
			for _, full := range []bool{true, true, false, false} {
				f.Nodes[0].SetFull(full)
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
