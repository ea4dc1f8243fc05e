package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// Regression tests for bugs that users of comparable libraries have reported. In these reports, the
// error did not say what had really happened.

// go-redsync/redsync #125, #107, #124: Unlock always said "already taken", whether the lock had never
// been held, had expired, was held by another, or the key was no lock at all.
func TestCaseUnlockSaysWhyItFailed(t *testing.T) {
	t.Parallel()
	t.Run("never held", func(t *testing.T) {
		t.Parallel()
		wantErr(t, new(redlock.Lock).Unlock(t.Context()), redlock.ErrNotHeld)
	})
	t.Run("expired", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			l := f.mustLock(f.user(redlock.Config{TTL: time.Second}), "k", redlock.WithoutRenewal())
			time.Sleep(2 * time.Second)
			f.wantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost)
		})
	})
	t.Run("held by another client by now", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 3, func(f *fixture) {
			l := f.mustLock(f.user(redlock.Config{TTL: time.Second}), "k", redlock.WithoutRenewal())
			time.Sleep(2 * time.Second)
			f.mustLock(f.user(redlock.Config{Identity: "B"}), "k")
			err := l.Unlock(f.Context())
			f.wantErr(err, redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
			if holder := f.roundError(err).Holder; holder != "B" {
				t.Errorf("holder %q, want B", holder)
			}
			synctest.Wait()
			f.wantKeys("k", 3)
		})
	})
	t.Run("the key is an application's hash", func(t *testing.T) {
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
	t.Run("cancelled", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			f.mustLock(f.user(redlock.Config{}), "k")
			ctx, cancel := context.WithCancel(f.Context())
			time.AfterFunc(200*time.Millisecond, cancel)
			_, err := f.user(redlock.Config{}).Lock(ctx, "k")
			f.wantErr(err, redlock.ErrHeld, context.Canceled)
		})
	})
	t.Run("behind another waiter of the same process", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			f.mustLock(f.user(redlock.Config{}), "k")
			b := f.user(redlock.Config{})
			go func() {
				_, err := b.Lock(f.withTimeout(time.Second), "k")
				f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
			}()
			time.Sleep(50 * time.Millisecond)
			_, err := b.Lock(f.withTimeout(200*time.Millisecond), "k")
			f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
			time.Sleep(time.Second)
		})
	})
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

// leandromoreira/redlock-rb #108; moira-alert/moira 680: an outage or missing permissions were
// reported as "the lock is taken".
func TestCaseNodeFailureIsNeverErrHeld(t *testing.T) {
	t.Parallel()
	const noAuth = "NOAUTH Authentication required."
	const noPerm = "NOPERM User app has no permissions to run the 'evalsha' command"
	for _, c := range []struct {
		name    string
		held    int // nodes on which another client has the key
		fault   func(n *fakenode.Node)
		of      int // number of faulty nodes
		want    error
		wantMsg string
	}{
		{"all require a password", 0, func(n *fakenode.Node) { n.Refuse(noAuth) }, 5,
			redlock.ErrNoQuorum, "NOAUTH"},
		{"all refuse the script", 0, func(n *fakenode.Node) { n.Refuse(noPerm, "acquire", "admit") }, 5,
			redlock.ErrNoQuorum, "NOPERM"},
		{"two held, three refuse", 2, func(n *fakenode.Node) { n.Refuse(noPerm, "acquire") }, 3,
			redlock.ErrNoQuorum, "NOPERM"},
		{"three held, two down", 3, func(n *fakenode.Node) { n.Faults().Down(true) }, 2,
			redlock.ErrHeld, ""},
		{"two held, two down", 2, func(n *fakenode.Node) { n.Faults().Down(true) }, 2,
			redlock.ErrNoQuorum, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				u := f.user(redlock.Config{})
				f.warmUp(u)
				for _, n := range f.nodes[:c.held] {
					n.Set("k", "ql1:A/1", time.Minute)
				}
				if c.want == redlock.ErrNoQuorum && c.wantMsg == "" {
					f.nodes[2].Set("k", "ql1:C/1", time.Minute) // a third client's key
				}
				for _, n := range f.nodes[5-c.of:] {
					c.fault(n)
				}
				err := f.tryLock(u, "k")
				f.wantErr(err, c.want)
				round := f.roundError(err)
				if round.Quorum != 3 || round.Nodes != 5 {
					t.Errorf("quorum %d of %d, want 3 of 5", round.Quorum, round.Nodes)
				}
				for _, node := range round.Errs {
					if !strings.Contains(node.Error(), c.wantMsg) || node.Op != "lock" {
						t.Errorf("%v, want %q of op lock", node, c.wantMsg)
					}
				}
				if c.wantMsg != "" && len(round.Errs) < 3 {
					t.Errorf("%d nodes say why, want at least 3", len(round.Errs))
				}
				if !strings.Contains(err.Error(), "k") ||
					!strings.Contains(err.Error(), fmt.Sprintf("%d of 5 votes, 3 needed", round.Votes)) {
					t.Errorf("got text %q, want name and counts", err)
				}
			})
		})
	}
}

// go-redsync/redsync #144, #158: extend after expiry said "already taken".
func TestCaseExtendAfterExpiryIsALoss(t *testing.T) {
	t.Parallel()
	for _, taken := range []bool{false, true} {
		t.Run(fmt.Sprint("taken by another client: ", taken), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				a := f.user(redlock.Config{TTL: 200 * time.Millisecond})
				l := f.mustLock(a, "k", redlock.WithoutRenewal())
				time.Sleep(250 * time.Millisecond)
				if taken {
					f.mustLock(f.user(redlock.Config{}), "k")
				}
				time.Sleep(50 * time.Millisecond)
				err := l.Extend(f.Context())
				f.wantErr(err, redlock.ErrLost)
				if !strings.Contains(err.Error(), "its validity expired") {
					t.Errorf("got %v, want the reason", err)
				}
			})
		})
	}
}

// mike-marcacci/node-redlock #65, #11: unlock failed silently after expiry, and while nodes refused
// writes.
func TestCaseUnlockWhileNodesRefuseWrites(t *testing.T) {
	t.Parallel()
	const misconf = "MISCONF Redis is configured to save RDB snapshots, but it is unable to persist"
	for _, refusing := range []int{1, 3} {
		t.Run(fmt.Sprint(refusing, " nodes"), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				l := f.mustLock(f.user(redlock.Config{}), "k")
				for _, n := range f.nodes[:refusing] {
					n.Refuse(misconf, "release")
				}
				err := l.Unlock(f.Context())
				if refusing < 3 {
					f.wantErr(err)
				} else {
					f.wantErr(err, redlock.ErrNoQuorum)
					for _, node := range f.roundError(err).Errs {
						if !strings.Contains(node.Error(), "MISCONF") || node.Node == "" {
							t.Errorf("got %v, want the node and its MISCONF", node)
						}
					}
				}
				synctest.Wait()
				f.wantKeys("k", refusing)
				for _, n := range f.nodes[:refusing] {
					n.Refuse("", "release")
				}
				f.wantErr(l.Unlock(f.Context()))
				time.Sleep(1500 * time.Millisecond)
				f.wantKeys("k", 0)
			})
		})
	}
}
