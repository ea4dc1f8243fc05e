package servertest

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestRealFullMinorityIsLoggedAlthoughNoCallFails(t *testing.T) {
	t.Parallel()
	f := onRealNodes(t, 3)
	var log fixture.LogBuffer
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
