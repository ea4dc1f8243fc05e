package redsyncpool_test

import (
	"errors"
	"testing"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/quorumlock/quorumlock/internal/testing/realclient"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redsyncpool"
)

// redlock keeps spares on such a server, and redsync knows nothing of them.
func TestTheLibrariesTakeTurnsOnAServerThatMayEvict(t *testing.T) {
	t.Parallel()
	server := redisproc.ForTest(t, 1, redisproc.WithConfig("maxmemory-policy volatile-lru"))[0]
	ours := realclient.Admitted(t, realclient.Config("", 10*time.Minute, server.Addr()))
	theirs := redsync.New(redsyncpool.Pools(ours)...).NewMutex("order", redsync.WithTries(1),
		redsync.WithExpiry(10*time.Minute))
	for range 2 {
		lock, err := ours.TryLock(t.Context(), "order")
		realclient.Must(t, err)
		realclient.Do(t, server, "DEL", "order")
		realclient.Must(t, lock.Extend(t.Context())) // sets the key again
		if err := theirs.LockContext(t.Context()); err == nil {
			t.Fatal("redlock has it, and redsync got it, too")
		}
		realclient.Must(t, lock.Unlock(t.Context()), theirs.LockContext(t.Context()))
		if _, err := ours.TryLock(t.Context(), "order"); !errors.Is(err, redlock.ErrHeld) {
			t.Fatalf("redsync has it, and redlock got %v, want ErrHeld", err)
		}
		_, err = theirs.UnlockContext(t.Context())
		realclient.Must(t, err)
	}
}
