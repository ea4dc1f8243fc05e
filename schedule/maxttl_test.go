package schedule

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

func TestNewWarnsOfAMaxTTLAboveGrace(t *testing.T) {
	t.Parallel()
	for maxTTL, want := range map[time.Duration]bool{30 * time.Second: false, time.Hour: true} {
		client, err := redlocktest.Start(t, 1).Client(redlock.Config{MaxTTL: maxTTL})
		if err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		s, err := New(client, WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		if got := strings.Contains(log.String(), "WithMaxHold"); got != want {
			t.Errorf("MaxTTL %v: got log %q, want a warning: %v", maxTTL, log.String(), want)
		}
	}
}
