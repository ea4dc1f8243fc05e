package redlock_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// redisson/redisson #4456: an interrupted acquisition left its keys behind and kept renewing them.
func TestCancelledAcquisitionLeavesNothing(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(3, 4))
	moments := []time.Duration{100 * time.Millisecond}
	for range 50 {
		moments = append(moments, time.Duration(random.Int64N(int64(200*time.Millisecond))))
	}
	for _, timeout := range []time.Duration{500 * time.Millisecond, 250 * time.Millisecond} {
		for _, moment := range moments {
			t.Run(fmt.Sprintf("NodeTimeout %v, cancelled after %v", timeout, moment), func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, 5, func(f *fixture.Fake) { cancelHalfWay(f, timeout, moment) })
			})
		}
	}
}

// cancelHalfWay cancels the context after some nodes have set the key, but before their replies
// arrive. The replies take 400 ms, which may exceed NodeTimeout.
func cancelHalfWay(f *fixture.Fake, timeout, moment time.Duration) {
	u := f.User(redlock.Config{TTL: 2 * time.Second, NodeTimeout: timeout})
	f.WarmUp(u)
	for i, n := range f.Nodes {
		n.Faults().DelayRequests(fakenode.Fixed(time.Duration(i) * 20 * time.Millisecond))
	}
	fixture.DelayReplies(400*time.Millisecond, f.Nodes[2:]...)
	ctx, cancel := context.WithCancel(f.Context())
	time.AfterFunc(moment, cancel)
	began := time.Now()
	_, err := u.Lock(ctx, "k")
	f.WantErr(err, redlock.ErrNoQuorum, context.Canceled)
	f.WantTook(began, moment, moment)
	time.Sleep(500 * time.Millisecond)
	fixture.DelayReplies(0, f.Nodes...)
	time.Sleep(800 * time.Millisecond) // long before the TTL
	f.WantKeys("k", 0)
	if n := u.HeldLocks(); n != 0 {
		f.Errorf("the renewer tracks %d locks, want none", n)
	}
}

// erpc/erpc #1113; redis/go-redis 2145, 2641: a client that ignores the context's deadline made
// calls last for many seconds when servers were frozen.
func TestCallsAreBoundedWhateverTheClientsDo(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{NodeTimeout: fixture.ShortTimeout})
		l := f.MustLock(u, "held")
		for _, n := range f.Nodes[:3] {
			n.Faults().IgnoreDeadlines(time.Hour)
			n.Pause()
		}
		began := time.Now()
		_, err := u.TryLock(f.WithTimeout(300*time.Millisecond), "k")
		f.WantErr(err, redlock.ErrNoQuorum)
		f.WantTook(began, 0, 300*time.Millisecond)
		began = time.Now()
		f.WantErr(l.Unlock(f.Context()), redlock.ErrNoQuorum)
		f.WantTook(began, 0, 500*time.Millisecond)
		for range 1000 {
			began = time.Now()
			f.WantErr(f.TryLock(u, "k"), redlock.ErrNoQuorum)
			f.WantTook(began, 0, 500*time.Millisecond)
		}
		began = time.Now()
		u.Close()
		f.WantTook(began, 0, time.Second)
		for _, n := range f.Nodes {
			n.Resume()
		}
		time.Sleep(2 * time.Hour) // let the blocked calls return
	})
}

// zoolutions/sidekiq-unique-jobs #379, #861: a killed process left locks that never expired.
func TestEveryKeyAlwaysHasAnExpiry(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			random := rand.New(rand.NewPCG(seed, 5))
			a := f.User(redlock.Config{TTL: time.Second})
			f.WarmUp(a)
			for i, n := range f.Nodes {
				n.Faults().DelayRequests(fakenode.Jitter(seed+uint64(i), 0, 20*time.Millisecond))
				n.OnExecuted(func(x fakenode.Executed) {
					for _, key := range x.Node.Keys() {
						if key.TTL == fakenode.NoExpiry && key.Name != "ql:node" {
							t.Errorf("after %s: %q has no expiry", x.Script, key.Name)
						}
					}
				})
			}
			go func() {
				l, err := a.Lock(f.Context(), "k")
				if err != nil {
					return
				}
				_ = l.Extend(f.Context())
				time.Sleep(400 * time.Millisecond) // a renewal
				_ = l.Unlock(f.Context())
			}()
			time.Sleep(time.Duration(random.Int64N(int64(500 * time.Millisecond))))
			a.Cut(0, 1, 2) // simulates a crash
			b := f.User(redlock.Config{TTL: time.Second})
			began := time.Now()
			if _, err := b.Lock(f.WithTimeout(10*time.Second), "k"); err != nil {
				t.Errorf("seed %d: %v", seed, err)
			}
			f.WantTook(began, 0, 1200*time.Millisecond)
			a.Heal(0, 1, 2)
		})
	}
}

// redisson/redisson #656, #1292, #1175: if another client had the key on one node, acquisition spent
// its whole wait on that node, or unlock deleted the other client's key.
func TestForeignKeysOnAMinorityAreLeftAlone(t *testing.T) {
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
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				a := f.User(redlock.Config{TTL: 5 * time.Second})
				f.WarmUp(a)
				fixture.DelayReplies(3*time.Millisecond, f.Nodes...)
				for _, i := range foreign {
					f.Nodes[i].Set("k", "foreign", time.Hour)
					fixture.DelayReplies(200*time.Millisecond, f.Nodes[i])
				}
				began := time.Now()
				l, err := a.Lock(f.WithTimeout(500*time.Millisecond), "k")
				if err != nil {
					t.Fatal(err)
				}
				f.WantTook(began, 0, 3*time.Millisecond)
				f.WantErr(l.Unlock(f.Context()))
				f.WantTook(began, 0, 6*time.Millisecond)
				time.Sleep(time.Second)
				f.WantKeys("k", len(foreign))
				for _, i := range foreign {
					text, _ := f.Nodes[i].Get("k")
					if left := f.Nodes[i].TTL("k"); text != "foreign" || left < 59*time.Minute {
						t.Errorf("node %d: %q for %v, want the other client's key for an hour", i, text, left)
					}
				}
			})
		})
	}
}
