package redlocktest_test

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// The setting applies to the whole process, so this test is not parallel.
func TestWithoutTheGuardANewOrFlushedServerGrantsLocksAtOnce(t *testing.T) {
	nodes := redisproc.ForTest(t, 1)
	connect := func() *redlock.Client {
		client, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), TTL: time.Hour,
			NodeTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
	first, second := redlocktest.DisableRestartGuard(), redlocktest.DisableRestartGuard()
	first()
	first()
	client := connect()
	second()
	for _, state := range []string{"new", "flushed"} {
		if _, err := client.TryLock(t.Context(), state); err != nil {
			t.Errorf("%s server: got %v, want the lock", state, err)
		}
		if _, err := nodes[0].Do(t.Context(), "flushall"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := connect().TryLock(t.Context(), "guarded"); !errors.Is(err, redlock.ErrNoQuorum) {
		t.Errorf("after restore: got %v, want ErrNoQuorum", err)
	}
}
