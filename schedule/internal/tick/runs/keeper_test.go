package runs

import (
	"context"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

// failingLocks counts the requests to nodes that are down.
type failingLocks struct {
	backend.Locks
	requests atomic.Int64
}

func (l *failingLocks) TryLock(context.Context, string) (*redlock.Lock, error) {
	l.requests.Add(1)
	return nil, redlock.ErrNoQuorum
}

func TestAThousandRunsAskFailingNodesNoMoreOftenThanOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const outage = 10 * time.Second
		locks := new(failingLocks)
		keeper := NewKeeper(backend.Access{Locks: locks, Logger: slog.New(slog.DiscardHandler)})
		ctx, cancel := context.WithTimeout(t.Context(), outage)
		defer cancel()
		var all sync.WaitGroup
		for i := range 1000 {
			all.Go(func() { keeper.retake(ctx, Tick{Job: strconv.Itoa(i)}) })
		}
		all.Wait()
		const least = int64(outage / retakeInterval)
		if got := locks.requests.Load(); got < least || got > least+2*maxRetakes {
			t.Errorf("got %d requests, want about %d", got, least)
		}
	})
}
