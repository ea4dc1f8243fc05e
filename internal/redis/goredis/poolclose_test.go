package goredis

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A probe waits for another caller's dial, and so does not get that dial's error.
func TestClosingThePoolEndsAWaitingProbe(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		p := newPool(time.Minute, time.Minute, func() {})
		p.dials.running = redisnode.MaxBatches
		time.AfterFunc(time.Second, p.cancel)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := p.get(ctx, probeCall); !errors.Is(err, redis.ErrClosed) {
			t.Errorf("got %v, want %v", err, redis.ErrClosed)
		}
	})
}

// Client.Close does not wait for a silent minority, so the call would outlive it.
func TestClosingTheNodeEndsACallInFlight(t *testing.T) {
	t.Parallel()
	n, err := Dial(miniredis.RunT(t).Addr(), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	deadline := time.Now().Add(20 * time.Second)
	ctx, cancel := context.WithDeadline(t.Context(), deadline)
	defer cancel()
	err = n.withConnection(ctx, ordinaryCall, func(ctx context.Context, c *connection) error {
		n.Close()
		return c.client.BLPop(ctx, 0, "empty").Err()
	})
	if !time.Now().Before(deadline) {
		t.Errorf("got %v at the call's deadline, want an error at once", err)
	}
}
