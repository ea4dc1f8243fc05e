package redlock_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// A loss is reported once, with its cause as far as that is known.
func TestLossIsReportedOnceWithItsCause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		happen  func(f *fixture.Fake, u *fixture.User)
		wantMsg string
	}{
		"keys gone": {func(f *fixture.Fake, _ *fixture.User) {
			for _, n := range f.Nodes {
				n.Delete("k")
			}
		}, "its keys are gone"},
		"taken by another client": {func(f *fixture.Fake, _ *fixture.User) {
			f.SetKey("k", "ql1:B/1", time.Minute)
		}, "another client holds it"},
		"cut off": {func(_ *fixture.Fake, u *fixture.User) { u.Cut(0, 1, 2) },
			"its validity expired); nodes node0:6379, node1:6379, node2:6379: extend: no answer in time"},
		"suspended": {func(_ *fixture.Fake, u *fixture.User) { u.Clock.StepWall(time.Minute) },
			"its validity expired"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				var events fixture.EventRecorder
				var logs fixture.LogBuffer
				u := f.User(redlock.Config{Observer: events.Observer(), Logger: logs.Logger()})
				l := f.MustLock(u, "k")
				ctx := l.Context()
				lost := l.Lost()
				c.happen(f, u)
				<-ctx.Done()
				<-lost
				time.Sleep(time.Minute)
				f.WantLost(l)
				losses := events.Losses()
				if len(losses) != 1 || losses[0].Name != "k" || losses[0].Token != l.Token() ||
					losses[0].Held <= 0 {
					t.Fatalf("got losses %+v, want one", losses)
				}
				f.WantErr(losses[0].Err, redlock.ErrLost)
				for what, text := range map[string]string{
					"the observer": fmt.Sprint(losses[0].Err),
					"the context":  fmt.Sprint(context.Cause(ctx)),
				} {
					if !strings.Contains(text, c.wantMsg) {
						t.Errorf("%s got %q, want it to say %q", what, text, c.wantMsg)
					}
				}
				cause, _, _ := strings.Cut(c.wantMsg, ";") // each failing node has a line of its own
				if !regexp.MustCompile("lock lost.*" + regexp.QuoteMeta(cause)).MatchString(logs.String()) {
					t.Errorf("the log got %q, want it to say %q", &logs, cause)
				}
			})
		})
	}
}

// A process that is short of CPU sees the same timeouts as one that is cut off.
func TestWarningsOfTimeoutsDoNotBlameOnlyRedis(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var logs fixture.LogBuffer
		u := f.User(redlock.Config{Logger: logs.Logger()})
		f.MustLock(u, "k")
		u.Cut(0)
		time.Sleep(redlock.DefaultTTL)
		for _, message := range []string{"node is failing", "lock lost"} {
			if !regexp.MustCompile(message + ".*short of CPU").MatchString(logs.String()) {
				f.Errorf("logged %q, want %q to mention the CPU", &logs, message)
			}
		}
	})
}

// Contexts end in time even if an Observer is slow. That must also hold while nodes are failing,
// when the Observer is called on the renewer's goroutine.
func TestASlowObserverDelaysNoLoss(t *testing.T) {
	t.Parallel()
	slowly := func() { time.Sleep(time.Minute) }
	for name, observer := range map[string]*redlock.Observer{
		"slow Round": {Round: func(x redlock.Round) {
			if x.Op == "extend" {
				slowly()
			}
		}},
		"slow Lost": {Lost: func(redlock.Event) { slowly() }},
		"slow Node": {Node: func(redlock.NodeChange) { slowly() }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{Observer: observer})
				var locks []*redlock.Lock
				var mu sync.Mutex
				ended := map[string]time.Time{}
				for i := range 20 {
					l := f.MustLock(u, fmt.Sprint("k", i))
					locks = append(locks, l)
					context.AfterFunc(l.Context(), func() {
						mu.Lock()
						defer mu.Unlock()
						ended[l.Name()] = time.Now()
					})
				}
				until := locks[0].Until()
				for _, n := range f.Nodes {
					n.Faults().Down(true)
				}
				_ = f.TryLock(u, "opens the circuit breakers")
				synctest.Sleep(time.Until(until) + time.Millisecond)
				mu.Lock()
				for _, l := range locks {
					if at, over := ended[l.Name()]; !over || at.After(until) {
						t.Errorf("%s: context ended: %v, at %v; want by %v", l.Name(), over, at, until)
					}
				}
				mu.Unlock()
				time.Sleep(time.Hour) // all callbacks return
			})
		})
	}
}

func TestContextsOfLocks(t *testing.T) {
	t.Parallel()
	type key struct{}
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		parent, cancel := context.WithTimeout(context.WithValue(f.Context(), key{}, "value"), time.Minute)
		l, err := u.Lock(parent, "k")
		if err != nil {
			t.Fatal(err)
		}
		ctx := l.Context()
		cancel()
		if ctx.Err() != nil {
			t.Error("it ended with the caller's context")
		}
		if got := ctx.Value(key{}); got != "value" {
			t.Errorf("value %v, want the caller's", got)
		}
		if _, has := ctx.Deadline(); has {
			t.Error("it has a deadline")
		}
		if !strings.Contains(fmt.Sprint(ctx), "context of lock \"k\"") || l.Context() != ctx {
			t.Errorf("got %v, want the same context from each call, naming the lock k", ctx)
		}
		child, stop := context.WithCancel(ctx)
		defer stop()
		f.WantErr(l.Unlock(parent))
		<-child.Done()
		f.WantErr(context.Cause(child), redlock.ErrNotHeld)
		if ctx.Err() != context.Canceled || !errors.Is(l.Context().Err(), context.Canceled) {
			t.Errorf("Err %v, want context.Canceled", ctx.Err())
		}
		select {
		case <-l.Lost():
			t.Error("an unlock is reported as a loss")
		default:
		}
		// Context is first called after the lock has ended.
		l2 := f.MustLock(u, "k2")
		f.WantErr(l2.Unlock(f.Context()))
		f.WantErr(context.Cause(l2.Context()), redlock.ErrNotHeld)
		l3 := f.MustLock(u, "k3")
		f.WantErr(u.Close())
		f.WantErr(context.Cause(l3.Context()), redlock.ErrClosed)
		if l3.Remaining() > 0 {
			t.Errorf("%v remaining after Close", l3.Remaining())
		}
	})
}

// samcook/RedLock.net #48 and 93: the renewal timer starved, another process took the lock, and the
// old holder's next renewal succeeded.
func TestStarvedHolderSeesTheLoss(t *testing.T) {
	t.Parallel()
	t.Run("stopped for longer than the TTL", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			var events fixture.EventRecorder
			a := f.User(redlock.Config{TTL: 300 * time.Millisecond, Observer: events.Observer()})
			b := f.User(redlock.Config{TTL: 300 * time.Millisecond})
			l := f.MustLock(a, "k")
			// Simulate a paused process: none of its requests reach the nodes.
			a.Cut(0, 1, 2, 3, 4)
			frozen := time.Until(l.Until())
			time.Sleep(500 * time.Millisecond)
			lb := f.MustLock(b, "k")
			f.WantErr(lb.Unlock(f.Context()))
			a.Heal(0, 1, 2, 3, 4)
			if frozen > 300*time.Millisecond {
				t.Errorf("valid for %v, more than the TTL", frozen)
			}
			if err := l.Context().Err(); err == nil {
				t.Error("the context is still active after the pause")
			}
			f.WantLost(l)
			f.WantErr(l.Extend(f.Context()), redlock.ErrLost)
			time.Sleep(time.Second)
			f.WantKeys("k", 0)
			if n := len(events.Losses()); n != 1 {
				t.Errorf("%d losses reported, want 1", n)
			}
		})
	})
	t.Run("suspended: the first check sees the loss before a timer fires", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			a := f.User(redlock.Config{TTL: 300 * time.Millisecond})
			l := f.MustLock(a, "k")
			ctx := l.Context()
			a.Clock.StepWall(500 * time.Millisecond)
			if err := ctx.Err(); err == nil {
				t.Error("Err: nil, want an ended context")
			}
			f.WantLost(l)
		})
	})
	t.Run("all keys flushed: lost within one renewal interval", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			a := f.User(redlock.Config{TTL: 300 * time.Millisecond})
			l := f.MustLock(a, "k")
			for _, n := range f.Nodes {
				n.Delete("k")
			}
			began := time.Now()
			<-l.Lost()
			f.WantTook(began, 0, 100*time.Millisecond)
			time.Sleep(time.Second)
			f.WantKeys("k", 0)
		})
	})
}

// kubernetes/kubernetes #23731; cilium/cilium 42920; kubernetes/client-go 448: an old leader kept
// running, because its stop callback blocked or was never called. Also, a new process waited for a
// whole lease although the leader had died long before.
func TestContextEndsBeforeAnotherClientCanWin(t *testing.T) {
	t.Parallel()
	t.Run("even if callbacks block", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			a := f.User(redlock.Config{Observer: &redlock.Observer{
				Lost: func(redlock.Event) { time.Sleep(30 * time.Second) },
			}})
			b := f.User(redlock.Config{})
			first := f.MustLock(a, "lost before")
			l := f.MustLock(a, "k")
			ended := make(chan time.Time, 1)
			context.AfterFunc(l.Context(), func() { ended <- time.Now() })
			a.Cut(0, 1, 2)
			lb, err := b.Lock(f.WithTimeout(time.Minute), "k")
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
			f.WantLost(first)
			time.Sleep(2 * time.Minute)
		})
	})
	t.Run("a crashed holder's lock has expired: the first round wins", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			a := f.User(redlock.Config{})
			f.MustLock(a, "k")
			a.Cut(0, 1, 2, 3, 4)
			time.Sleep(20 * time.Second)
			var events fixture.EventRecorder
			b := f.User(redlock.Config{Observer: events.Observer()})
			f.MustLock(b, "k")
			if len(events.RoundLog) != 1 {
				t.Errorf("%d rounds, want 1", len(events.RoundLog))
			}
		})
	})
}

// If the nodes lose their data one after another, the holder learns of the loss before another
// client can win.
func TestRestartsOfAMajorityOneByOne(t *testing.T) {
	t.Parallel()
	for _, how := range []struct {
		name string
		lose func(*fakenode.Node, *fakenode.Snapshot)
	}{
		{"empty", func(n *fakenode.Node, _ *fakenode.Snapshot) { n.RestartEmpty() }},
		{"from a snapshot", func(n *fakenode.Node, s *fakenode.Snapshot) { n.RestartFromSnapshot(s) }},
		{"flushed", func(n *fakenode.Node, _ *fakenode.Snapshot) { n.Flush() }},
	} {
		t.Run(how.name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				f.AdmitAll()
				a, b := f.Process(redlock.Config{}), f.Process(redlock.Config{})
				f.WarmUp(&a.User)
				var before []*fakenode.Snapshot
				for _, n := range f.Nodes {
					before = append(before, n.Snapshot())
				}
				la := f.MustLock(&a.User, "k")
				got := make(chan *redlock.Lock, 1)
				go func() {
					lb, err := b.Lock(f.WithTimeout(5*time.Minute), "k")
					if err != nil {
						f.Errorf("B: %v", err)
					}
					f.WantAtMostOneValid(la, lb)
					got <- lb
				}()
				for i, n := range f.Nodes {
					time.Sleep(300 * time.Millisecond)
					how.lose(n, before[i])
				}
				lb := <-got
				f.WantLost(la)
				if lb.Token() <= la.Token() {
					f.Errorf("token %d after %d", lb.Token(), la.Token())
				}
				var round *redlock.RoundError
				if losses := a.Events.Losses(); len(losses) != 1 || !errors.As(losses[0].Err, &round) {
					f.Errorf("losses reported: %v, want one", losses)
				}
			})
		})
	}
}
