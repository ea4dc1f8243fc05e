package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// Regression tests for bugs that users of comparable libraries have reported. In these reports, the
// error did not say what had really happened.

// go-redsync/redsync #125, #107, #124: Unlock always said "already taken", whether the lock had never
// been held, had expired, was held by another, or the key was no lock at all.
// TestEveryErrorHasItsKind covers the first three.
func TestCaseLockNamedLikeAnApplicationsHash(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "k")
		for _, n := range f.nodes {
			n.SetHash("k", map[string]string{"the application's": "data"}, 0)
			n.SetHash("never locked", map[string]string{"the application's": "data"}, 0)
		}
		for what, err := range map[string]error{
			"TryLock": f.tryLock(u, "never locked"), "Unlock": l.Unlock(f.Context()),
		} {
			f.wantErr(err, redlock.ErrNoQuorum)
			if round := f.roundError(err); len(round.Errs) < 2 ||
				!strings.Contains(round.Errs[0].Error(), "WRONGTYPE") {
				t.Errorf("%s: %v, want the nodes' WRONGTYPE", what, err)
			}
		}
		time.Sleep(time.Minute) // until all retries have ended
		for _, n := range f.nodes {
			for _, key := range []string{"k", "never locked"} {
				if n.Hash(key)["the application's"] != "data" || n.TTL(key) != fakenode.NoExpiry {
					t.Errorf("%v: %q was changed", n, key)
				}
			}
		}
	})
}

// bsm/redislock #79; go-redsync/redsync 98, 83: a deadline that passed during the wait returned
// either the context's error or "failed". A node's timeout looked like the caller's deadline.
func TestCaseWaitErrorMatchesContextAndLastAnswer(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 30 * time.Millisecond, 70 * time.Millisecond} {
		t.Run(fmt.Sprint("deadline, nodes take ", delay), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				f.mustLock(f.user(redlock.Config{Identity: "A"}), "k")
				b := f.user(redlock.Config{})
				f.warmUp(b)
				delayReplies(delay, f.nodes...)
				began := time.Now()
				_, err := b.Lock(f.withTimeout(200*time.Millisecond), "k")
				f.wantTook(began, 200*time.Millisecond, 200*time.Millisecond)
				f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
				if holder := f.roundError(err).Holder; holder != "A" {
					t.Errorf("holder %q, want A", holder)
				}
			})
		})
	}
	t.Run("no deadline, all nodes slower than NodeTimeout", func(t *testing.T) {
		t.Parallel()
		for _, ignored := range []time.Duration{0, time.Minute} {
			inBubble(t, 5, func(f *fixture) {
				u := f.user(redlock.Config{})
				f.warmUp(u)
				for _, n := range f.nodes {
					n.Faults().IgnoreDeadlines(ignored)
				}
				delayReplies(time.Second, f.nodes...)
				err := f.tryLock(u, "k")
				f.wantErr(err, redlock.ErrNoQuorum)
				if n := len(f.roundError(err).Errs); n < 3 {
					t.Errorf("the error names %d nodes, want all that did not vote: %v", n, err)
				}
				for _, node := range f.roundError(err).Errs {
					if errors.Is(node, context.DeadlineExceeded) || errors.Is(node, context.Canceled) {
						t.Errorf("%v matches a context error, but the caller's context has not ended", node)
					}
				}
				time.Sleep(2 * time.Minute)
			})
		}
	})
}
