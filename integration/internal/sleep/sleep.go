// Package sleep waits for a duration or for the end of a context, whichever comes first.
package sleep

import (
	"context"
	"time"
)

// For returns after d, or earlier if ctx ends.
func For(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
}

// Until returns at t, or earlier if ctx ends.
func Until(ctx context.Context, t time.Time) { For(ctx, time.Until(t)) }
