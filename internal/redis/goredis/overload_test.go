package goredis_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// slowdown is how many times slower than a real server a small one is.
const slowdown = 240

// smallServerCost keeps the proportions of INFO commandstats on Redis 7.0.
func smallServerCost(words []string, startsPipeline bool) time.Duration {
	micros := 2
	switch {
	case words[0] == "evalsha" && words[2] == "2": // a release
		micros = 10
	case words[0] == "evalsha":
		keys, _ := strconv.Atoi(words[2])
		micros = 24 + 3*max(keys-3, 0)
	case words[0] == "config":
		micros = 32
	case words[0] == "info" && words[len(words)-1] != "replication":
		micros = 39
	}
	if startsPipeline {
		micros += 8 // system calls
	}
	return time.Duration(micros) * slowdown * time.Microsecond
}

// A lockingFleet takes and releases free locks. No call waits for an earlier one.
type lockingFleet struct {
	running       sync.WaitGroup
	calls, failed atomic.Int64
}

// run makes about five calls in four seconds, until ctx ends.
func (f *lockingFleet) run(ctx context.Context, c *redlock.Client, random *rand.Rand) {
	for n := 0; ctx.Err() == nil; n++ {
		time.Sleep(time.Duration(random.Int64N(int64(1600 * time.Millisecond))))
		f.running.Go(func() {
			wait, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			if l, err := c.Lock(wait, fmt.Sprint(n)); err != nil || l.Unlock(ctx) != nil {
				f.failed.Add(1)
			}
			f.calls.Add(1)
		})
	}
}

// works reports whether all calls succeed that end in the next five seconds.
func (f *lockingFleet) works() bool {
	f.calls.Store(0)
	f.failed.Store(0)
	time.Sleep(5 * time.Second)
	return f.calls.Load() > 0 && f.failed.Load() == 0
}

// The locks of these thirty clients need half of the server.
func TestHandshakesDoNotKeepASmallServerOverloaded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour) // let the backlog and the goroutines of go-redis end
		server := &oneThread{handshake: 30 * slowdown * time.Microsecond, cost: smallServerCost}
		var fleet lockingFleet
		defer fleet.running.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		for i := range uint64(30) {
			c := clientWith(t, server, redlock.Config{})
			defer c.Close()
			fleet.running.Go(func() { fleet.run(ctx, c, rand.New(rand.NewPCG(1, i))) })
			time.Sleep(time.Second / 3)
		}
		if !fleet.works() {
			t.Fatalf("%d calls failed before the stall, want none", fleet.failed.Load())
		}
		thawed := server.work(20 * time.Second)
		time.Sleep(time.Until(thawed))
		for !fleet.works() {
			if time.Since(thawed) >= 90*time.Second {
				t.Fatalf("90s after the stall, %d of %d calls fail, want none", fleet.failed.Load(),
					fleet.calls.Load())
			}
		}
		t.Logf("recovered within %v", time.Since(thawed))
	})
}
