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
	"github.com/quorumlock/quorumlock/redlock"
)

func TestUnlockManyTimesAtOnce(t *testing.T) {
	t.Parallel()
	for _, down := range []int{0, 3} {
		t.Run(fmt.Sprint(down, " nodes down"), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 5, func(f *fixture) {
				var events eventRecorder
				u := f.user(redlock.Config{Observer: events.observer()})
				l := f.mustLock(u, "k")
				delayReplies(10*time.Millisecond, f.nodes...)
				for _, n := range f.nodes[:down] {
					n.Faults().Partition(true)
				}
				began := time.Now()
				var all sync.WaitGroup
				for range 50 {
					all.Go(func() {
						err := l.Unlock(f.Context())
						if down == 0 {
							f.wantErr(err)
						} else {
							f.wantErr(err, redlock.ErrNoQuorum)
						}
					})
				}
				all.Wait()
				f.wantTook(began, 0, defaultTimeout)
				for _, n := range f.nodes[:down] {
					n.Faults().Partition(false)
				}
				time.Sleep(3 * time.Second)
				f.wantErr(l.Unlock(f.Context()))
				f.wantErr(l.Unlock(f.Context()))
				f.wantKeys("k", 0)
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
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "k")
		for _, n := range f.nodes {
			n.Faults().LoseReplies(fakenode.Next(1))
		}
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		b := f.user(redlock.Config{})
		f.mustLock(b, "k")
		time.Sleep(time.Second)
		f.wantErr(l.Unlock(f.Context()))
		f.wantKeys("k", 3)
	})
}

// Regression test: the first Unlock reported another holder, but a second Unlock succeeded.
func TestUnlockOfAnotherClientsLockKeepsFailing(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		l := f.mustLock(f.user(redlock.Config{}), "k")
		for _, n := range f.nodes {
			n.Set("k", "ql1:other/1", time.Minute)
		}
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
		for _, n := range f.nodes {
			n.Delete("k")
		}
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost, redlock.ErrHeld)
	})
}

// A broken connection makes the client send the release twice. If another client takes the lock in
// between, Unlock must not report ErrNotHeld.
func TestUnlockOverConnectionsThatBreak(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "k")
		for _, n := range f.nodes {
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
		f.wantErr(l.Unlock(f.Context()))
		synctest.Wait()
		if got := fmt.Sprint(f.keysOf("k")); got != "[ql1:other/1 ql1:other/1 ql1:other/1]" {
			f.Errorf("keys %s, want the other client's", got)
		}
	})
}

func TestUnlockEndsTheLockBeforeTheNodesAnswer(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "k")
		ctx := l.Context()
		delayReplies(100*time.Millisecond, f.nodes...)
		go func() { f.wantErr(l.Unlock(f.Context())) }()
		time.Sleep(10 * time.Millisecond)
		if ctx.Err() == nil || l.Remaining() > 0 {
			t.Error("usable while it is being unlocked")
		}
		f.wantErr(l.Extend(f.Context()), redlock.ErrNotHeld)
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
			inBubble(t, 3, func(f *fixture) {
				var events eventRecorder
				l := f.mustLock(f.user(redlock.Config{Observer: events.observer()}), "k")
				for _, i := range c.deleted {
					f.nodes[i].Delete("k")
				}
				for _, i := range c.restarted {
					f.nodes[i].RestartEmpty()
				}
				time.Sleep(time.Second)
				delayReplies(10*time.Millisecond, f.nodes[2])
				wantErrs, wantEvents := []error(nil), "gained k, freed k"
				if c.lost {
					wantErrs = []error{redlock.ErrNotHeld, redlock.ErrLost}
					wantEvents = "gained k, lost k"
				}
				f.wantErr(l.Unlock(f.Context()), wantErrs...)
				f.wantErr(l.Unlock(f.Context()), wantErrs...)
				if synctest.Wait(); events.String() != wantEvents {
					f.Errorf("got events %q, want %q", events.String(), wantEvents)
				}
			})
		})
	}
}

func TestUnlockSucceedsIfTheKeysExpireWhileItIsInTransit(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.user(redlock.Config{DriftFactor: 0.01}) // the key outlasts the validity by only 12 ms
		l := f.mustLock(u, "k", redlock.WithoutRenewal(), redlock.WithTTL(time.Second))
		time.Sleep(l.Remaining() - time.Millisecond)
		f.nodes[0].Faults().DelayRequests(fakenode.Fixed(100 * time.Millisecond))
		f.wantErr(l.Unlock(f.Context()))
	})
}

func TestUnlockDoesNotReportALossAgain(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		var events eventRecorder
		u := f.user(redlock.Config{Observer: events.observer()})
		l := f.mustLock(u, "k", redlock.WithoutRenewal())
		<-l.Lost()
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNotHeld, redlock.ErrLost)
		if synctest.Wait(); events.String() != "gained k, lost k" {
			f.Errorf("got events %q, want one loss", events.String())
		}
	})
}

// Each node answers in time, but the release is sent only after the answer to an extend.
func TestUnlockWaitsBehindAnotherRequestForItsKey(t *testing.T) {
	t.Parallel()
	const trip = defaultTimeout * 9 / 10
	// If the keys are gone, Unlock asks the nodes why, which would take a third round trip.
	for name, keysGone := range map[string]bool{"keys exist": false, "keys are gone": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 3, func(f *fixture) {
				l := f.mustLock(f.user(redlock.Config{}), "k")
				delayReplies(trip, f.nodes...)
				go func() { _ = l.Extend(f.Context()) }()
				synctest.Wait()
				if keysGone {
					for _, n := range f.nodes {
						n.Delete("k")
						n.Delete("ql:h:k")
					}
				}
				began := time.Now()
				f.wantErr(l.Unlock(f.Context()))
				f.wantTook(began, 2*trip, 2*defaultTimeout)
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
	inBubble(t, 1, func(f *fixture) {
		f.admit(f.nodes[0], "")
		nodes := []redisnode.Node{patientNode{f.nodes[0]}}
		cfg := redlock.Config{Logger: new(logBuffer).logger()}
		l := f.mustLock(&user{Client: openOn(f.T, cfg, nodes, &steppedClock{})}, "k")
		freeze(3*defaultTimeout, f.nodes...)
		began := time.Now()
		f.wantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		f.wantTook(began, defaultTimeout, defaultTimeout)
		time.Sleep(3 * defaultTimeout)
	})
}

// The client has not noticed the flush, so each Unlock needs to know whether the node still votes.
func TestManyUnlocksAfterAFlushShareTheirQuestion(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.user(redlock.Config{})
		var locks []*redlock.Lock
		for i := range 100 {
			locks = append(locks, f.mustLock(u, fmt.Sprint("order ", i)))
		}
		var admissions atomic.Int64
		f.nodes[0].OnExecuted(func(e fakenode.Executed) {
			if e.Script == "admit" {
				admissions.Add(1)
			}
		})
		f.nodes[0].Flush()
		delayReplies(time.Millisecond, f.nodes...)
		var all sync.WaitGroup
		for _, l := range locks {
			all.Go(func() { f.wantErr(l.Unlock(f.Context())) })
		}
		all.Wait()
		if got := admissions.Load(); got == 0 || got > 5 {
			f.Errorf("got %d admissions, want 1 to 5", got)
		}
	})
}
