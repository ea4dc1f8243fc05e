package redisnode

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
)

// A probe waits for another caller's dial, and so does not get that dial's error.
func TestClosingThePoolEndsAWaitingProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPool(redis.Options{}, time.Minute, func() {})
		p.dialing, p.lastDial = 1, time.Now()
		time.AfterFunc(time.Second, p.cancel)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := p.get(ctx, true); !errors.Is(err, redis.ErrClosed) {
			t.Errorf("got %v, want %v", err, redis.ErrClosed)
		}
	})
}
