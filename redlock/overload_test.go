package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// Nodes that take 100 us per command can execute 2,500 commands within NodeTimeout.
const (
	commandCost = 100 * time.Microsecond
	burstSize   = 5000
)

// burst makes burstSize concurrent calls, and returns how many got their lock.
func burst(f *fixture.Fake, call func(name string) (*redlock.Lock, error)) (got int) {
	f.Helper()
	for _, n := range f.Nodes {
		n.Faults().ProcessingTime(commandCost)
	}
	var locks atomic.Int64
	var all sync.WaitGroup
	for i := range burstSize {
		all.Go(func() {
			l, err := call(fmt.Sprint("job-", i))
			switch {
			case err == nil:
				locks.Add(1)
				_ = l.Unlock(f.Context()) // late releases finish in the background
			case !errors.Is(err, redlock.ErrNoQuorum):
				f.Error(err)
			}
		})
	}
	all.Wait()
	return int(locks.Load())
}

func TestBurstOfLockCallsAllSucceed(t *testing.T) {
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		got := burst(f, func(name string) (*redlock.Lock, error) { return u.Lock(ctx, name) })
		if took := time.Since(began); got < burstSize || took > 4*burstSize*commandCost {
			t.Errorf("%d of %d in %v; two commands each take %v", got, burstSize, took,
				2*burstSize*commandCost)
		}
	})
}

// The calls constantly exceed the nodes' capacity. The nodes still serve as many as they can,
// because a call with no time left for an answer is never sent.
func TestSustainedOverloadWastesNoNodeCapacity(t *testing.T) {
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		for _, n := range f.Nodes {
			n.Faults().ProcessingTime(commandCost)
		}
		const offered, seconds = 16000, 3 // per second; the nodes can serve 5,000
		var locks atomic.Int64
		var all sync.WaitGroup
		for i := range offered * seconds / 160 { // 160 every 10 ms
			for j := range 160 {
				all.Go(func() {
					l, err := u.TryLock(f.Context(), fmt.Sprintf("job-%d-%d", i, j))
					if err == nil {
						locks.Add(1)
						_ = l.Unlock(f.Context())
					}
				})
			}
			time.Sleep(10 * time.Millisecond)
		}
		all.Wait()
		if able := seconds * int64(time.Second/commandCost) / 2; locks.Load() < able*9/10 {
			t.Errorf("%d locks in %d s; the nodes have capacity for %d", locks.Load(), seconds, able)
		}
	})
}

func TestBurstOfTryLockCallsUsesNodeCapacity(t *testing.T) {
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		f.WarmUp(u)
		limit := 2 * fixture.ShortTimeout
		got := burst(f, func(name string) (*redlock.Lock, error) {
			began := time.Now()
			l, err := u.TryLock(f.Context(), name)
			if took := time.Since(began); took > limit {
				t.Errorf("%s: TryLock took %v, at most %v", name, took, limit)
			}
			return l, err
		})
		if able := int(limit / commandCost / 2); got < able/2 {
			t.Errorf("%d calls got their lock; the nodes have capacity for %d", got, able)
		}
	})
}
