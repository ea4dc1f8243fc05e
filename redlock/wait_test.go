package redlock_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// A waiter that a majority refuses releases its keys on the other nodes. That must not wake any
// waiter, including itself, because the lock is still held.
func TestWaitersAreNotWokenByFailedBids(t *testing.T) {
	t.Parallel()
	for _, waiters := range []int{1, 5} {
		t.Run(fmt.Sprint(waiters, " processes wait"), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				l := f.MustLock(f.User(redlock.Config{}), "k")
				f.Nodes[0].Delete("k") // any waiter gets this node, but no majority
				var all sync.WaitGroup
				for range waiters {
					u := f.User(redlock.Config{})
					f.WarmUp(u)
					all.Go(func() {
						_, err := u.Lock(f.WithTimeout(2*time.Second), "k")
						f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
					})
				}
				synctest.Wait()
				before := f.Nodes[0].Count("acquire")
				time.Sleep(1900 * time.Millisecond)
				if n := f.Nodes[0].Count("acquire") - before; n > 2*waiters {
					t.Errorf("node 0 was asked %d times in 1.9s by %d waiters", n, waiters)
				}
				all.Wait()
				f.WantHeld(l)
			})
		})
	}
}

func TestLockWakesByNotification(t *testing.T) {
	t.Parallel()
	const all, one, none = 5, 1, 0 // only three nodes keep the queue
	for _, c := range []struct {
		name       string
		notifiers  int
		within     time.Duration
		interferes bool // another client's failed tries also publish releases
	}{
		{"from all nodes", all, time.Millisecond, false},
		{"from one node", one, 10 * time.Millisecond, false},
		{"from one node, while another client's tries fail", 2, 10 * time.Millisecond, true},
		{"from none: by the slow poll", none, 10 * time.Second, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
				f.WarmUp(b)
				l := f.MustLock(a, "k")
				won := make(chan time.Time, 1)
				go func() {
					l, err := b.Lock(f.Context(), "k")
					if err != nil {
						t.Error(err)
						return
					}
					at := time.Now()
					f.WantErr(l.Unlock(f.Context()))
					won <- at // last, because the test may end after it
				}()
				time.Sleep(5 * time.Second)
				notifiers := 0 // nodes whose notifications reach b
				for i, link := range b.Links {
					if waits := f.Nodes[i].Hash("ql:free:k") != nil; waits && notifiers < c.notifiers {
						notifiers++
					} else {
						link.Faults().LosePublished(fakenode.Always)
					}
				}
				if notifiers < min(c.notifiers, 3) {
					t.Errorf("%d nodes can notify the waiter, want %d", notifiers, c.notifiers)
				}
				if c.interferes {
					interferer := f.User(redlock.Config{})
					f.WarmUp(interferer)
					f.Nodes[1].Delete("k")
					time.AfterFunc(time.Second-time.Millisecond, func() {
						f.WantErr(f.TryLock(interferer, "k"), redlock.ErrHeld)
					})
					time.AfterFunc(time.Second+time.Millisecond, func() {
						if l, err := interferer.TryLock(context.Background(), "k"); err == nil {
							f.WantErr(l.Unlock(context.Background()))
						}
					})
				}
				time.Sleep(time.Second)
				f.WantErr(l.Unlock(f.Context()))
				freed := time.Now()
				if took := (<-won).Sub(freed); took > c.within {
					t.Errorf("won %v after the release, want within %v", took, c.within)
				}
			})
		})
	}
}

// A release notifies waiters in several processes. They must not all ask at once.
func TestNotifiedWaitersDoNotAllAskAtOnce(t *testing.T) {
	t.Parallel()
	const waiters, delay = 10, time.Millisecond
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(delay, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		l := f.MustLock(first, "k")
		var all sync.WaitGroup
		for range waiters {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			all.Go(func() {
				l, err := u.Lock(f.Context(), "k")
				if err != nil {
					t.Error(err)
					return
				}
				f.WantErr(l.Unlock(f.Context()))
			})
		}
		time.Sleep(time.Second) // until all have subscribed
		before := f.Nodes[0].Count("acquire")
		f.WantErr(l.Unlock(f.Context()))
		time.Sleep(delay / 4) // an immediate retry has arrived by now
		if asked := f.Nodes[0].Count("acquire") - before; asked > waiters/2 {
			t.Errorf("%d of %d waiters asked at once", asked, waiters)
		}
		all.Wait()
	})
}

// Several clients repeatedly take the lock in turn. After a release only one of them asks for it.
// One more asks later, in case the first is unresponsive.
func TestAHandOffCostsFewTries(t *testing.T) {
	t.Parallel()
	const replicas, rounds, delay, hold = 4, 50, time.Millisecond, 20 * time.Millisecond
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(delay, f.Nodes...)
		var all sync.WaitGroup
		for range replicas {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			all.Go(func() {
				for range rounds {
					l, err := u.Lock(f.Context(), "k")
					if err != nil {
						t.Error(err)
						return
					}
					time.Sleep(hold)
					f.WantErr(l.Unlock(f.Context()))
					time.Sleep(hold / 2) // another client has it by then
				}
			})
		}
		all.Wait()
		// There are three tries per handoff: by the new holder, by the former holder, and later by
		// one more waiter.
		handOffs := float64(replicas * rounds)
		if tries := float64(f.Nodes[0].Count("acquire")) / handOffs; tries > 3.3 {
			t.Errorf("%.2f tries per handoff, want 3", tries)
		}
	})
}

// A waiter is notified of a release, but a client of another library has already taken the lock.
// That client later releases it without a notification.
func TestWaiterPollsQuicklyForAnotherLibrarysLock(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		first := f.User(redlock.Config{})
		f.WarmUp(first)
		for i := range 10 { // the outcome varies with the node asked
			name := fmt.Sprint("k", i)
			l := f.MustLock(first, name)
			var won [2]<-chan time.Time
			for i := range won {
				u := f.User(redlock.Config{})
				f.WarmUp(u)
				won[i] = f.LockInBackground(u, name)
			}
			time.Sleep(time.Second)
			for _, n := range f.Nodes {
				n.OnExecuted(func(x fakenode.Executed) {
					if x.Script == "release" && x.Args[0] == name {
						n.OnExecuted(nil)
						n.Set(name, "another library's", time.Minute)
					}
				})
			}
			f.WantErr(l.Unlock(f.Context()))
			time.Sleep(200 * time.Millisecond)
			for _, n := range f.Nodes {
				n.Delete(name)
			}
			freed := time.Now()
			one, other := <-won[0], <-won[1]
			if other.Before(one) {
				one = other
			}
			if took := one.Sub(freed); took > 600*time.Millisecond {
				t.Errorf("%s: it took %v after a silent release, want a few hundred milliseconds", name, took)
			}
		}
	})
}

// No release is announced. A waiter finds the free lock on its timer, at most 15 s later.
func TestUnannouncedReleaseCostsOnePoll(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		for i, c := range []struct{ held, limit time.Duration }{
			{10 * time.Millisecond, time.Second},
			{1100 * time.Millisecond, 2 * time.Second},
			{time.Minute, 15 * time.Second},
			{time.Hour, 15 * time.Second},
		} {
			name := fmt.Sprint("k", i)
			f.SetKey(name, "ql1:A/1", 2*time.Hour)
			won := f.LockInBackground(u, name)
			time.Sleep(c.held)
			for _, n := range f.Nodes {
				n.Delete(name)
			}
			freed := time.Now()
			if took := (<-won).Sub(freed); took > c.limit {
				t.Errorf("held for %v: won %v after it was free, want at most %v", c.held, took, c.limit)
			}
		}
	})
}

// The context ends while another client holds the lock. The wait ends immediately and leaves no
// state on the nodes.
func TestCancelledWaiterLeavesNoState(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.WarmUp(b)
		before := len(f.Nodes[0].Listeners())
		l := f.MustLock(a, "k")
		ctx, cancel := context.WithCancel(f.Context())
		var ended time.Time
		time.AfterFunc(10*time.Second, func() { ended = time.Now(); cancel() })
		_, err := b.Lock(ctx, "k")
		f.WantErr(err, redlock.ErrHeld, context.Canceled)
		f.WantTook(ended, 0, 0)
		synctest.Wait()
		for _, n := range f.Nodes {
			if left := n.Listeners(); len(left) != before {
				t.Errorf("%v: channels %v are subscribed, want %d", n, left, before)
			}
		}
		f.WantHeld(l)
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		for _, n := range f.Nodes {
			if queue := n.Hash("ql:free:k"); queue != nil {
				t.Errorf("%v still has the queue %v", n, queue)
			}
		}
	})
}

// When a crashed holder's keys expire, the first waiter takes the lock immediately. If all waiters
// asked at that moment, a busy machine could answer none of them in time.
func TestWaitersStaggerRetriesAfterHolderCrash(t *testing.T) {
	t.Parallel()
	const waiters, left = 50, 5 * time.Second
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		f.SetKey("k", "ql1:A/1", left)
		ends := time.Now().Add(left)
		ctx, cancel := context.WithCancel(f.Context())
		var all sync.WaitGroup
		won := make(chan time.Time, waiters)
		for range waiters {
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			all.Go(func() {
				if _, err := u.Lock(ctx, "k"); err == nil {
					won <- time.Now()
				}
			})
		}
		time.Sleep(time.Until(ends))
		before := f.Nodes[0].Count("acquire")
		time.Sleep(10 * time.Millisecond)
		if n := f.Nodes[0].Count("acquire") - before; n > waiters/4 {
			t.Errorf("%d of %d waiters asked within 10 ms, want staggered retries", n, waiters)
		}
		if took := (<-won).Sub(ends); took > 10*time.Millisecond {
			t.Errorf("taken after %v, want at once", took)
		}
		cancel()
		all.Wait()
	})
}

// While nothing changes, a waiter soon sends less than one command per second, to all nodes
// together.
func TestWaitingCostsNextToNothing(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
		f.WarmUp(b)
		l := f.MustLock(a, "k")
		ended := make(chan error, 1)
		ctx, cancel := context.WithCancel(f.Context())
		go func() {
			_, err := b.Lock(ctx, "k")
			ended <- err
		}()
		asked := func() (n int) {
			for _, node := range f.Nodes {
				for command, count := range node.Counts() {
					if command != "extend" && command != "plant" && command != "info" { // these are the holder's
						n += count
					}
				}
			}
			return n
		}
		time.Sleep(10 * time.Second) // past the subscription and the first retries
		for _, span := range []time.Duration{10 * time.Second, 10 * time.Minute} {
			before := asked()
			time.Sleep(span)
			if n := asked() - before; float64(n) >= span.Seconds() {
				t.Errorf("%d commands in %v", n, span)
			}
		}
		cancel()
		f.WantErr(<-ended, redlock.ErrHeld, context.Canceled)
		f.WantHeld(l)
		f.WantErr(l.Unlock(f.Context()))
	})
}

// A holder shortens the expiry of its keys, and the notification is lost. The waiter's next poll
// must pick up the new expiry.
func TestWaiterSeesAShortenedExpiry(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		cfg := redlock.Config{TTL: time.Minute, MaxTTL: time.Minute}
		a, b := f.User(cfg), f.User(cfg)
		f.WarmUp(b)
		for _, link := range b.Links {
			link.Faults().LosePublished(fakenode.Always)
		}
		const hold = 1500 * time.Millisecond
		began := time.Now()
		l := f.MustLock(a, "k", redlock.WithMinHold(hold))
		time.AfterFunc(hold/3, func() { f.WantErr(l.Unlock(context.Background())) })
		if _, err := b.Lock(f.Context(), "k"); err != nil {
			t.Fatal(err)
		}
		f.WantTook(began, hold, hold+10*time.Millisecond)
	})
}

// When a wait ends, its error has the lock's current remaining time, not the time at the start of
// the wait.
func TestAWaitersErrorIsUpToDate(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		f.SetKey("k", "ql1:A/1", time.Hour)
		_, err := u.Lock(f.WithTimeout(50*time.Minute), "k")
		var round *redlock.RoundError
		if !errors.As(err, &round) {
			t.Fatalf("got %v, want a RoundError", err)
		}
		if left := round.Remaining; left < 10*time.Minute || left > 11*time.Minute {
			t.Errorf("%v is left, want about 10 minutes", left)
		}
	})
}

// A node that freezes just before a crashed holder's lock expires does not delay the takeover.
func TestAFrozenNodeDoesNotDelayTheTakeover(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		const left = 7 * time.Second
		f.SetKey("k", "ql1:A/1", left)
		began := time.Now()
		time.AfterFunc(left-100*time.Millisecond, f.Nodes[4].Pause)
		if _, err := u.Lock(f.Context(), "k"); err != nil {
			t.Fatal(err)
		}
		f.WantTook(began, left, left+20*time.Millisecond)
		f.Nodes[4].Resume()
	})
}

// If the slow poll comes in the last millisecond of the holder's key, the key has no time left but
// is still there.
func TestLockRetriesImmediatelyWhenNoTimeIsLeft(t *testing.T) {
	t.Parallel()
	for _, left := range []time.Duration{time.Second, 3 * time.Second, 7 * time.Second} {
		t.Run(left.String(), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u := f.User(redlock.Config{})
				f.WarmUp(u)
				f.SetKey("k", "ql1:A/1", left)
				began := time.Now()
				if _, err := u.Lock(f.Context(), "k"); err != nil {
					t.Fatal(err)
				}
				f.WantTook(began, left, left+10*time.Millisecond)
			})
		})
	}
}

// A key with no expiry is not a lock of this library. A waiter checks it only at the slow polling
// rate.
func TestLockBacksOffForAKeyWithNoExpiry(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		u := f.User(redlock.Config{Observer: events.Observer()})
		f.SetKey("k", "an application's", 0)
		_, err := u.Lock(f.WithTimeout(30*time.Second), "k")
		f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		if n := events.Rounds(); n > 10 {
			t.Errorf("asked %d times in 30s, want at most 10", n)
		}
	})
}

// Regression test: Lock waited forever, and silently, for a name that is an application's hash.
func TestLockLogsWhyItWaits(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		var logs fixture.LogBuffer
		u := f.User(redlock.Config{Logger: logs.Logger()})
		for _, n := range f.Nodes {
			n.SetHash("k", map[string]string{"the application's": "data"}, 0)
		}
		_, err := u.Lock(f.WithTimeout(500*time.Millisecond), "k")
		f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		if text := logs.String(); text != "" {
			f.Errorf("logged too early: %s", text)
		}
		for range 3 {
			_, err = u.Lock(f.WithTimeout(10*time.Second), "k")
			f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		}
		if text := logs.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "WRONGTYPE") {
			f.Errorf("logged %q, want one line with the reason", text)
		}
		_, err = u.Lock(f.WithTimeout(time.Minute), "k")
		f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		if text := logs.String(); strings.Count(text, "\n") != 2 {
			f.Errorf("logged %q, want it again after a minute", text)
		}
	})
}

// Regression test: 50,000 callers took over a second to give up, because each searched the queue
// from its head.
func TestLeavingALongWaitQueueIsFast(t *testing.T) {
	t.Parallel()
	c, err := fixture.NewClient(t, redlock.Config{Addrs: []string{"127.0.0.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	leave := c.Enqueue("k", 300_000)
	began := time.Now()
	leave[0]()
	for i, last := range slices.Backward(leave[1:]) {
		if last(); time.Since(began) > time.Minute {
			t.Fatalf("%d callers are still queued after a minute", i)
		}
	}
	if n := c.WaitQueues(); n != 0 {
		t.Errorf("%d wait queues are left, want none", n)
	}
}

func TestLockWaitsForNodesThatAreDown(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		for _, n := range f.Nodes {
			n.Faults().Down(true)
		}
		time.AfterFunc(time.Minute, func() {
			for _, n := range f.Nodes[:2] {
				n.Faults().Down(false)
			}
		})
		began := time.Now()
		if _, err := u.Lock(f.Context(), "k"); err != nil {
			t.Fatal(err)
		}
		f.WantTook(began, time.Minute, time.Minute+1100*time.Millisecond)
	})
}

func TestLockGivesUpWithItsContext(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		for _, n := range f.Nodes[:2] {
			n.Refuse("NOAUTH Authentication required.")
		}
		ctx, cancel := context.WithCancelCause(f.Context())
		time.AfterFunc(time.Second, func() { cancel(errors.New("a cause of the caller's")) })
		_, err := u.Lock(ctx, "k")
		f.WantErr(err, redlock.ErrNoQuorum, context.Canceled)
		if text := fmt.Sprint(err); len(f.RoundError(err).Errs) != 2 ||
			!strings.Contains(text, "; nodes node0:6379, node1:6379: lock: ") ||
			strings.Count(text, "NOAUTH") != 1 {
			t.Errorf("got %q, want the last answer of both nodes", text)
		}
	})
}

func TestCloseWhileCallersWait(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		f.MustLock(f.User(redlock.Config{}), "k")
		u := f.User(redlock.Config{})
		f.WarmUp(u)
		var all sync.WaitGroup
		for range 10 {
			all.Go(func() {
				_, err := u.Lock(context.Background(), "k")
				f.WantErr(err, redlock.ErrClosed)
			})
		}
		time.Sleep(100 * time.Millisecond)
		began := time.Now()
		f.WantErr(u.Close())
		all.Wait()
		f.WantTook(began, 0, 0)
		synctest.Wait()
		for _, n := range f.Nodes {
			if left := n.Listeners(); len(left) != 1 { // the other client's health check
				t.Errorf("%v: channels %v are subscribed, want one", n, left)
			}
		}
	})
}

// The votes for a busy name are often split while it passes to the next holder.
func TestAWaitThatEndsOnASplit(t *testing.T) {
	t.Parallel()
	for name, scene := range map[string]struct {
		wasHeld, nodeFails bool
		want               error
	}{
		"after the name was held":   {wasHeld: true, want: redlock.ErrHeld},
		"of a name never seen held": {want: redlock.ErrNoQuorum},
		"because a node has failed": {wasHeld: true, nodeFails: true, want: redlock.ErrNoQuorum},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			forEachWaitingCall(t, func(f *fixture.Fake, u *fixture.User, call waitingCall) {
				split := func() {
					for i, other := range []string{"x", "y", "z"} {
						f.Nodes[i].Set("k", "ql1:"+other+"/!", time.Hour)
					}
					f.Nodes[2].Faults().Down(scene.nodeFails)
				}
				if scene.wasHeld {
					f.SetKey("k", "other", time.Hour)
					time.AfterFunc(time.Second, split)
				} else {
					split()
				}
				go func() { // gives up in the client's queue
					time.Sleep(5 * time.Second)
					f.WantErr(call(f.Context(), u, longWork, redlock.WithMaxWait(time.Second)), scene.want)
				}()
				f.WantErr(call(f.WithTimeout(10*time.Second), u, longWork, redlock.WithMaxWait(time.Hour)),
					scene.want, context.DeadlineExceeded)
			})
		})
	}
}

// Split votes must not be logged as a quarantine. An operator might then call Admit while locks are
// held.
func TestSplitVotesAreNotLoggedAsQuarantine(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		var log bytes.Buffer
		a := f.User(redlock.Config{Logger: slog.New(slog.NewTextHandler(&log, fixture.Warnings))})
		f.WarmUp(a)
		for i, other := range []string{"x", "x", "y", "y", "z"} {
			f.Nodes[i].Set("k", "ql1:"+other+"/!", 3*time.Second)
		}
		began := time.Now()
		l, err := a.Lock(f.Context(), "k")
		f.WantErr(err)
		f.WantTook(began, 3*time.Second, 4*time.Second)
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		if log.Len() > 0 {
			f.Errorf("logged: %s", log.String())
		}
	})
}

// A process that crashes during a bid can leave keys on a minority of the nodes. The other
// nodes are enough for a lock.
func TestCrashedContenderDoesNotBlockTheLock(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ trip, timeout time.Duration }{
		{100 * time.Microsecond, 250 * time.Millisecond},
		{100 * time.Microsecond, 2 * time.Millisecond}, // no time for a second bid
		{900 * time.Microsecond, 2 * time.Millisecond},
		{900 * time.Microsecond, 3 * time.Millisecond},
		{5 * time.Millisecond, 12 * time.Millisecond},
		{20 * time.Millisecond, 50 * time.Millisecond},
		{20 * time.Millisecond, 250 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(c.trip, " of ", c.timeout), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				a, b := f.User(redlock.Config{}), f.User(redlock.Config{NodeTimeout: c.timeout})
				fixture.DelayReplies(c.trip, f.Nodes...)
				l := f.MustLock(a, "k")
				won := f.LockInBackground(b, "k")
				time.Sleep(time.Second)
				f.WantErr(l.Unlock(f.Context()))
				<-won
				time.Sleep(time.Second)
				for _, n := range f.Nodes[:2] {
					n.Set("k", "ql1:dead/1", 30*time.Second)
				}
				began := time.Now()
				if took := (<-f.LockInBackground(b, "k")).Sub(began); took > 500*time.Millisecond {
					t.Errorf("won after %v, want no wait for the crashed client's keys", took)
				}
			})
		})
	}
}

// miintto/redis-lock-py #3; redisson/redisson 5070: a lock was released after a waiter's try had
// failed but before the waiter had subscribed. The waiter then slept until its timeout.
func TestAReleaseIsNeverMissed(t *testing.T) {
	t.Parallel()
	t.Run("between the refusal and the subscription", func(t *testing.T) {
		t.Parallel()
		for _, gap := range []time.Duration{0, 1, time.Microsecond, time.Millisecond,
			5 * time.Millisecond, 10 * time.Millisecond, 15 * time.Millisecond, 25 * time.Millisecond} {
			t.Run(fmt.Sprint("unlocked ", gap, " after it"), func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, 5, func(f *fixture.Fake) {
					a, b := f.User(redlock.Config{TTL: 30 * time.Second}), f.User(redlock.Config{})
					f.WarmUp(b)
					l := f.MustLock(a, "k")
					for _, link := range b.Links {
						link.Faults().DelayRequests(fakenode.Fixed(10 * time.Millisecond))
					}
					var once sync.Once
					f.Nodes[2].OnExecuted(func(x fakenode.Executed) {
						if x.Script == "acquire" && x.Reply[0] == '-' {
							once.Do(func() {
								go func() { time.Sleep(gap); f.WantErr(l.Unlock(context.Background())) }()
							})
						}
					})
					began := time.Now()
					if _, err := b.Lock(f.WithTimeout(20*time.Second), "k"); err != nil {
						t.Fatal(err)
					}
					f.WantTook(began, 0, 100*time.Millisecond)
				})
			})
		}
	})
	t.Run("the subscriptions break before the release", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			a, b := f.User(redlock.Config{TTL: 30 * time.Second}), f.User(redlock.Config{})
			l := f.MustLock(a, "k")
			won := make(chan time.Time)
			go func() {
				if _, err := b.Lock(f.Context(), "k"); err != nil {
					t.Error(err)
				}
				won <- time.Now()
			}()
			time.Sleep(100 * time.Millisecond)
			for _, n := range f.Nodes {
				n.Faults().DelayRequests(fakenode.Fixed(20 * time.Millisecond)) // resubscribing takes time
				n.BreakListeners()
			}
			f.WantErr(l.Unlock(f.Context()))
			freed := time.Now()
			if took := (<-won).Sub(freed); took > 200*time.Millisecond {
				t.Errorf("the waiter won %v after the release", took)
			}
		})
	})
}

// redis/rueidis #602, #457; redisson/redisson 2575: waiters used a whole CPU, and subscriptions
// outlived their locks.
func TestWaitersCostLittleAndLeaveNothing(t *testing.T) {
	t.Parallel()
	t.Run("fifty waiters share their requests", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
			f.MustLock(a, "k", redlock.WithMaxHold(5*time.Second))
			f.WarmUp(b)
			before := f.Nodes[0].Count("acquire")
			var all sync.WaitGroup
			for range 50 {
				all.Go(func() {
					_, err := b.Lock(f.WithTimeout(4*time.Second), "k")
					f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
				})
			}
			all.Wait()
			synctest.Wait()
			if n := f.Nodes[0].Count("acquire") - before; n > 10 {
				t.Errorf("node 0 was asked %d times in 4s, want at most 10", n)
			}
			if n := b.WaitQueues(); n != 0 {
				t.Errorf("%d wait queues are left, want none", n)
			}
		})
	})
	t.Run("a thousand names, half of them given up", func(t *testing.T) {
		t.Parallel()
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
			f.WarmUp(b)
			var all sync.WaitGroup
			for i := range 1000 {
				name := fmt.Sprint("k", i)
				l, err := a.TryLock(f.Context(), name)
				if err != nil {
					t.Fatal(err)
				}
				all.Go(func() {
					if i%2 == 0 {
						_, err := b.Lock(f.WithTimeout(time.Second), name)
						f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
						f.WantErr(l.Unlock(f.Context()))
						return
					}
					time.AfterFunc(500*time.Millisecond, func() { l.Unlock(context.Background()) })
					lb, err := b.Lock(f.Context(), name)
					if err != nil {
						t.Error(err)
						return
					}
					f.WantErr(lb.Unlock(f.Context()))
				})
			}
			all.Wait()
			synctest.Sleep(3 * time.Second) // subscriptions outlast their waiters by 2 s
			for i, n := range f.Nodes {
				if left := n.Listeners(); len(left) != 2 { // one per client, for the health check
					t.Errorf("node %d: %d channels are subscribed, want 2", i, len(left))
				}
			}
			if n := b.WaitQueues(); n != 0 {
				t.Errorf("%d wait queues are left, want none", n)
			}
			if n := a.HeldLocks() + b.HeldLocks(); n != 0 {
				t.Errorf("the renewers track %d locks, want none", n)
			}
		})
	})
}

// bsm/redislock #79; go-redsync/redsync 98, 83: a deadline that passed during the wait returned
// either the context's error or "failed". A node's timeout looked like the caller's deadline.
func TestWaitErrorMatchesContextAndLastAnswer(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 30 * time.Millisecond, 70 * time.Millisecond} {
		t.Run(fmt.Sprint("deadline, nodes take ", delay), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				f.MustLock(f.User(redlock.Config{Identity: "A"}), "k")
				b := f.User(redlock.Config{})
				f.WarmUp(b)
				fixture.DelayReplies(delay, f.Nodes...)
				began := time.Now()
				_, err := b.Lock(f.WithTimeout(200*time.Millisecond), "k")
				f.WantTook(began, 200*time.Millisecond, 200*time.Millisecond)
				f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
				if holder := f.RoundError(err).Holder; holder != "A" {
					t.Errorf("holder %q, want A", holder)
				}
			})
		})
	}
	t.Run("no deadline, all nodes slower than NodeTimeout", func(t *testing.T) {
		t.Parallel()
		for _, ignored := range []time.Duration{0, time.Minute} {
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				u := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
				f.WarmUp(u)
				for _, n := range f.Nodes {
					n.Faults().IgnoreDeadlines(ignored)
				}
				fixture.DelayReplies(time.Second, f.Nodes...)
				err := f.TryLock(u, "k")
				f.WantErr(err, redlock.ErrNoQuorum)
				if n := len(f.RoundError(err).Errs); n < 3 {
					t.Errorf("the error names %d nodes, want all that did not vote: %v", n, err)
				}
				for _, node := range f.RoundError(err).Errs {
					if errors.Is(node, context.DeadlineExceeded) || errors.Is(node, context.Canceled) {
						t.Errorf("%v matches a context error, but the caller's context has not ended", node)
					}
				}
				time.Sleep(2 * time.Minute)
			})
		}
	})
}

func TestAQueuedCallThatGivesUpMakesNoBid(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		u := f.User(redlock.Config{Observer: events.Observer()})
		held := f.MustLock(f.User(redlock.Config{}), "k")
		first := f.LockInBackground(u, "k")
		time.Sleep(100 * time.Millisecond)
		before := events.Rounds()
		_, err := u.Lock(f.WithTimeout(100*time.Millisecond), "k")
		f.WantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		if got := events.Rounds() - before; got != 0 {
			f.Errorf("got %d rounds, want none", got)
		}
		released := time.Now()
		f.WantErr(held.Unlock(f.Context()))
		<-first
		f.WantTook(released, 0, 10*time.Millisecond) // the first call has kept its subscription
	})
}
