package redlock_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestUnlockManyTimesAtOnce(t *testing.T) {
	t.Parallel()
	for _, down := range []int{0, 3} {
		t.Run(fmt.Sprint(down, " nodes down"), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				var events fixture.EventRecorder
				u := f.User(redlock.Config{Observer: events.Observer()})
				l := f.MustLock(u, "k")
				fixture.DelayReplies(10*time.Millisecond, f.Nodes...)
				for _, n := range f.Nodes[:down] {
					n.Faults().Partition(true)
				}
				began := time.Now()
				var all sync.WaitGroup
				for range 50 {
					all.Go(func() {
						err := l.Unlock(f.Context())
						if down == 0 {
							f.WantErr(err)
						} else {
							f.WantErr(err, redlock.ErrNoQuorum)
						}
					})
				}
				all.Wait()
				f.WantTook(began, 0, fixture.DefaultTimeout)
				for _, n := range f.Nodes[:down] {
					n.Faults().Partition(false)
				}
				time.Sleep(3 * time.Second)
				f.WantErr(l.Unlock(f.Context()))
				f.WantErr(l.Unlock(f.Context()))
				f.WantKeys("k", 0)
				if want := "gained k, freed k"; events.String() != want {
					t.Errorf("got events %q, want %q", events.String(), want)
				}
			})
		})
	}
}

// A release without a reply may still have been executed. A second Unlock therefore succeeds if
// another client holds the lock by then.
func TestUnlockAfterAReleaseWithoutAnswer(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k")
		for _, n := range f.Nodes {
			n.Faults().LoseReplies(fakenode.Next(1))
		}
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		b := f.User(redlock.Config{})
		f.MustLock(b, "k")
		time.Sleep(time.Second)
		f.WantErr(l.Unlock(f.Context()))
		f.WantKeys("k", 3)
	})
}

// Regression test: the first Unlock reported another holder, but a second Unlock succeeded.
func TestUnlockOfAnotherClientsLockKeepsFailing(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k")
		for _, n := range f.Nodes {
			n.Set("k", "ql1:other/1", time.Minute)
		}
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
		for _, n := range f.Nodes {
			n.Delete("k")
		}
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
	})
}

// A broken connection makes the client send the release twice. If another client takes the lock in
// between, Unlock must not report ErrNotHeld.
func TestUnlockOverConnectionsThatBreak(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k")
		for _, n := range f.Nodes {
			broken := false
			n.Faults().BreakReplies(func(calls int) int {
				if broken {
					return calls
				}
				broken = true
				return 0
			})
			n.OnExecuted(func(e fakenode.Executed) {
				if e.Script == "release" && e.Reply == "+" {
					n.Set("k", "ql1:other/1", time.Minute)
				}
			})
		}
		f.WantErr(l.Unlock(f.Context()))
		synctest.Wait()
		if got := fmt.Sprint(f.KeysOf("k")); got != "[ql1:other/1 ql1:other/1 ql1:other/1]" {
			f.Errorf("keys %s, want the other client's", got)
		}
	})
}

func TestUnlockEndsTheLockBeforeTheNodesAnswer(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k")
		ctx := l.Context()
		fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
		go func() { f.WantErr(l.Unlock(f.Context())) }()
		time.Sleep(10 * time.Millisecond)
		if ctx.Err() == nil || l.Remaining() > 0 {
			t.Error("usable while it is being unlocked")
		}
		f.WantErr(l.Extend(f.Context()), redlock.ErrNotHeld)
		time.Sleep(time.Second)
	})
}

// A restarted node is in quarantine. Only nodes that merely lost the key were open to others.
func TestUnlockReportsKeysThatAMajorityLost(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		deleted, restarted []int
		lost               bool
	}{
		"deleted on one node":        {deleted: []int{0}},
		"deleted on two nodes":       {deleted: []int{0, 1}, lost: true},
		"deleted on the slow node":   {deleted: []int{0, 2}, lost: true},
		"one deleted, one restarted": {deleted: []int{0}, restarted: []int{1}},
		"all restarted":              {restarted: []int{0, 1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				var events fixture.EventRecorder
				l := f.MustLock(f.User(redlock.Config{Observer: events.Observer()}), "k")
				for _, i := range c.deleted {
					f.Nodes[i].Delete("k")
				}
				for _, i := range c.restarted {
					f.Nodes[i].RestartEmpty()
				}
				time.Sleep(time.Second)
				fixture.DelayReplies(10*time.Millisecond, f.Nodes[2])
				wantErrs, wantEvents := []error(nil), "gained k, freed k"
				if c.lost {
					wantErrs = []error{redlock.ErrNotHeld, redlock.ErrLost}
					wantEvents = "gained k, lost k"
				}
				f.WantErr(l.Unlock(f.Context()), wantErrs...)
				f.WantErr(l.Unlock(f.Context()), wantErrs...)
				if synctest.Wait(); events.String() != wantEvents {
					f.Errorf("got events %q, want %q", events.String(), wantEvents)
				}
			})
		})
	}
}

func TestUnlockSucceedsIfTheKeysExpireWhileItIsInTransit(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{DriftFactor: 0.01}) // the key outlasts the validity by only 12 ms
		l := f.MustLock(u, "k", redlock.WithoutRenewal(), redlock.WithTTL(time.Second))
		time.Sleep(l.Remaining() - time.Millisecond)
		f.Nodes[0].Faults().DelayRequests(fakenode.Fixed(100 * time.Millisecond))
		f.WantErr(l.Unlock(f.Context()))
	})
}

func TestUnlockDoesNotReportALossAgain(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		var events fixture.EventRecorder
		u := f.User(redlock.Config{Observer: events.Observer()})
		l := f.MustLock(u, "k", redlock.WithoutRenewal())
		<-l.Lost()
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost)
		if synctest.Wait(); events.String() != "gained k, lost k" {
			f.Errorf("got events %q, want one loss", events.String())
		}
	})
}

// Each node answers in time, but the release is sent only after the answer to an extend.
func TestUnlockWaitsBehindAnotherRequestForItsKey(t *testing.T) {
	t.Parallel()
	const trip = fixture.DefaultTimeout * 9 / 10
	// If the keys are gone, Unlock asks the nodes why, which would take a third round trip.
	for name, keysGone := range map[string]bool{"keys exist": false, "keys are gone": true} {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				l := f.MustLock(f.User(redlock.Config{}), "k")
				fixture.DelayReplies(trip, f.Nodes...)
				go func() { _ = l.Extend(f.Context()) }()
				synctest.Wait()
				if keysGone {
					for _, n := range f.Nodes {
						n.Delete("k")
						n.Delete("ql:h:k")
					}
				}
				began := time.Now()
				f.WantErr(l.Unlock(f.Context()))
				f.WantTook(began, 2*trip, 2*fixture.DefaultTimeout)
			})
		})
	}
}

// A patientNode ignores deadlines, as a go-redis client does by default.
type patientNode struct{ redisnode.Node }

func (n patientNode) Exec(ctx context.Context, b *redisnode.Batch) error {
	return n.Node.Exec(context.WithoutCancel(ctx), b)
}

func TestUnlockGivesASilentNodeOnlyOneTimeout(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		f.Admit(f.Nodes[0], "")
		nodes := []redisnode.Node{patientNode{f.Nodes[0]}}
		cfg := redlock.Config{Logger: new(fixture.LogBuffer).Logger()}
		l := f.MustLock(&fixture.User{Client: fixture.OpenOn(f.T, cfg, nodes, &fixture.SteppedClock{})},
			"k")
		fixture.Freeze(3*fixture.DefaultTimeout, f.Nodes...)
		began := time.Now()
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		f.WantTook(began, fixture.DefaultTimeout, fixture.DefaultTimeout)
		time.Sleep(3 * fixture.DefaultTimeout)
	})
}

// The client has not noticed the flush, so each Unlock needs to know whether the node still votes.
func TestManyUnlocksAfterAFlushShareTheirQuestion(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		var locks []*redlock.Lock
		for i := range 100 {
			locks = append(locks, f.MustLock(u, fmt.Sprint("order ", i)))
		}
		var admissions atomic.Int64
		f.Nodes[0].OnExecuted(func(e fakenode.Executed) {
			if e.Script == "admit" {
				admissions.Add(1)
			}
		})
		f.Nodes[0].Flush()
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		var all sync.WaitGroup
		for _, l := range locks {
			all.Go(func() { f.WantErr(l.Unlock(f.Context())) })
		}
		all.Wait()
		if got := admissions.Load(); got == 0 || got > 5 {
			f.Errorf("got %d admissions, want 1 to 5", got)
		}
	})
}
