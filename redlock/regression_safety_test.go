package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Regression tests for bugs that users of comparable libraries have reported. In these reports, two
// processes held a lock at once, or believed that they did. Each test cites its reports by
// repository and number.

// samcook/RedLock.net #48 and 93: the renewal timer starved, another process took the lock, and the
// old holder's next renewal succeeded.
func TestCaseStarvedHolderSeesTheLoss(t *testing.T) {
	t.Parallel()
	t.Run("stopped for longer than the TTL", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			var events eventRecorder
			a := f.user(redlock.Config{TTL: 300 * time.Millisecond, Observer: events.observer()})
			b := f.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := f.mustLock(a, "k")
			// Simulate a paused process: none of its requests reach the nodes.
			a.cut(true, 0, 1, 2, 3, 4)
			frozen := time.Until(l.Until())
			time.Sleep(500 * time.Millisecond)
			lb := f.mustLock(b, "k")
			f.wantErr(lb.Unlock(f.Context()))
			a.cut(false, 0, 1, 2, 3, 4)
			if frozen > 300*time.Millisecond {
				t.Errorf("valid for %v, more than the TTL", frozen)
			}
			if err := l.Context().Err(); err == nil {
				t.Error("the context is still active after the pause")
			}
			f.wantLost(l)
			f.wantErr(l.Extend(f.Context()), redlock.ErrLost)
			time.Sleep(time.Second)
			f.wantKeys("k", 0)
			if n := len(events.losses()); n != 1 {
				t.Errorf("%d losses reported, want 1", n)
			}
		})
	})
	t.Run("suspended: the first check sees the loss before a timer fires", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			a := f.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := f.mustLock(a, "k")
			ctx := l.Context()
			a.clock.stepWall(500 * time.Millisecond)
			if err := ctx.Err(); err == nil {
				t.Error("Err: nil, want an ended context")
			}
			f.wantLost(l)
		})
	})
	t.Run("all keys flushed: lost within one renewal interval", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			a := f.user(redlock.Config{TTL: 300 * time.Millisecond})
			l := f.mustLock(a, "k")
			for _, n := range f.nodes {
				n.Delete("k")
			}
			began := time.Now()
			<-l.Lost()
			f.wantTook(began, 0, 100*time.Millisecond)
			time.Sleep(time.Second)
			f.wantKeys("k", 0)
		})
	})
}

// sibson/redbeat #127: a lease was extended without an owner check.
func TestCaseExtendNeverTouchesAnotherClientsKey(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		a := f.user(redlock.Config{})
		l := f.mustLock(a, "k", redlock.WithoutRenewal())
		for _, n := range f.nodes[:3] {
			n.Set("k", "ql1:B/1", 5*time.Second)
		}
		time.Sleep(time.Second)
		err := l.Extend(f.Context())
		f.wantErr(err, redlock.ErrLost)
		if round := f.roundError(err); round.Holder != "B" || round.Remaining != 4*time.Second {
			t.Errorf("got holder %q for %v, want B for 4s", round.Holder, round.Remaining)
		}
		f.wantLost(l)
		synctest.Wait()
		for i, n := range f.nodes[:3] {
			if text, _ := n.Get("k"); text != "ql1:B/1" || n.TTL("k") != 4*time.Second {
				t.Errorf("node %d: %q for %v, want B's for 4s", i, text, n.TTL("k"))
			}
		}
		f.wantKeys("k", 3)
	})
}

// rq/rq #1914, #1531: a process that only tried for a lock released it by name at shutdown.
func TestCaseCloseFreesOnlyWhatItHolds(t *testing.T) {
	t.Parallel()
	inBubble(t, 5, func(f *fixture) {
		a, b := f.user(redlock.Config{}), f.user(redlock.Config{})
		l := f.mustLock(a, "k1")
		f.wantErr(f.tryLock(b, "k1"), redlock.ErrHeld)
		f.mustLock(b, "k2")
		f.wantKeys("k2", 5)
		if err := b.Close(); err != nil {
			t.Errorf("Close: %v", err)
		}
		f.wantKeys("k1", 5)
		f.wantKeys("k2", 0)
		f.wantHeld(l)
		f.wantErr(l.Extend(f.Context()))
	})
}

// redisson/redisson #656, #1292, #1175: if another client had the key on one node, acquisition spent
// its whole wait on that node, or unlock deleted the other client's key.
func TestCaseForeignKeysOnAMinorityAreLeftAlone(t *testing.T) {
	t.Parallel()
	positions := [][]int{{0}, {1}, {2}, {3}, {4}}
	for i := range 5 {
		for j := range i {
			positions = append(positions, []int{j, i})
		}
	}
	for _, foreign := range positions {
		t.Run(fmt.Sprint("other client on ", foreign), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				a := f.user(redlock.Config{TTL: 5 * time.Second})
				f.warmUp(a)
				delayReplies(3*time.Millisecond, f.nodes...)
				for _, i := range foreign {
					f.nodes[i].Set("k", "foreign", time.Hour)
					delayReplies(200*time.Millisecond, f.nodes[i])
				}
				began := time.Now()
				l, err := a.Lock(f.withTimeout(500*time.Millisecond), "k")
				if err != nil {
					t.Fatal(err)
				}
				f.wantTook(began, 0, 3*time.Millisecond)
				f.wantErr(l.Unlock(f.Context()))
				f.wantTook(began, 0, 6*time.Millisecond)
				time.Sleep(time.Second)
				f.wantKeys("k", len(foreign))
				for _, i := range foreign {
					text, _ := f.nodes[i].Get("k")
					if left := f.nodes[i].TTL("k"); text != "foreign" || left < 59*time.Minute {
						t.Errorf("node %d: %q for %v, want the other client's key for an hour", i, text, left)
					}
				}
			})
		})
	}
}

// kubernetes/kubernetes #23731; cilium/cilium 42920; kubernetes/client-go 448: an old leader kept
// running, because its stop callback blocked or was never called. Also, a new process waited for a
// whole lease although the leader had died long before.
func TestCaseContextEndsBeforeAnotherClientCanWin(t *testing.T) {
	t.Parallel()
	t.Run("even if callbacks block", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			a := f.user(redlock.Config{Observer: &redlock.Observer{
				Lost: func(redlock.Event) { time.Sleep(30 * time.Second) },
			}})
			b := f.user(redlock.Config{})
			first := f.mustLock(a, "lost before")
			l := f.mustLock(a, "k")
			ended := make(chan time.Time, 1)
			context.AfterFunc(l.Context(), func() { ended <- time.Now() })
			a.cut(true, 0, 1, 2)
			lb, err := b.Lock(f.withTimeout(time.Minute), "k")
			if err != nil {
				t.Fatal(err)
			}
			won := time.Now()
			if left := l.Remaining(); left > 0 {
				t.Errorf("%v remaining after the other client won", left)
			}
			synctest.Wait()
			select {
			case at := <-ended:
				if !at.Before(won) {
					t.Errorf("the context ended at %v, the other client won at %v", at, won)
				}
			default:
				t.Error("the other client has won, but the context is still active")
			}
			if lb.Token() <= l.Token() {
				t.Errorf("fencing token %d after %d, want a larger one", lb.Token(), l.Token())
			}
			f.wantLost(first)
			time.Sleep(2 * time.Minute)
		})
	})
	t.Run("a crashed holder's lock has expired: the first round wins", func(t *testing.T) {
		t.Parallel()
		inBubble(t, 5, func(f *fixture) {
			a := f.user(redlock.Config{})
			f.mustLock(a, "k")
			a.cut(true, 0, 1, 2, 3, 4)
			time.Sleep(20 * time.Second)
			var events eventRecorder
			b := f.user(redlock.Config{Observer: events.observer()})
			f.mustLock(b, "k")
			if len(events.roundLog) != 1 {
				t.Errorf("%d rounds, want 1", len(events.roundLog))
			}
		})
	})
}
