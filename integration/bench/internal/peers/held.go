package peers

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"

	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/redlock"
)

// IsHeld reports whether an error of quorumlock or redsync says that the lock has a holder. When a
// wait ends, redsync returns ErrFailed whatever the nodes have said. That counts in its favor.
func IsHeld(err error) bool {
	_, taken := errors.AsType[*redsync.ErrTaken](err)
	return taken || errors.Is(err, redsync.ErrFailed) || errors.Is(err, redlock.ErrHeld)
}

// Keep keeps a lock of quorumlock or redsync renewed. stop reports whether it is still valid.
func Keep(ctx context.Context, lock Lock) (stop func() (kept bool)) {
	if l, ok := lock.(*redlock.Lock); ok { // it renews itself
		return func() bool { return l.Remaining() > 0 }
	}
	mutex := lock.(redsyncLock).mutex
	ctx, cancel := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for ctx.Err() == nil && time.Until(mutex.Until()) > 0 {
			sleep.For(ctx, time.Until(mutex.Until())/3)
			_, _ = mutex.ExtendContext(ctx) // after a failure, the next try comes sooner
		}
	})
	return func() bool {
		cancel()
		renewing.Wait()
		return time.Until(mutex.Until()) > 0
	}
}
