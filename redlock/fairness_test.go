package redlock_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// userAt returns a connected user with the given round trip to each node.
func userAt(f *fixture.Fake, roundTrip time.Duration) *fixture.User {
	u := f.User(redlock.Config{})
	f.WarmUp(u)
	for _, link := range u.Links {
		link.Faults().DelayRequests(fakenode.Fixed(roundTrip / 2))
		link.Faults().DelayReplies(fakenode.Fixed(roundTrip / 2))
	}
	return u
}

func TestLoopsAtUnequalDistancesShareALock(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, tc := range map[string]struct {
		nodes, down, near, slots int
		far, hold                time.Duration
		opts                     []redlock.LockOption
	}{
		"short holds":   {nodes: 1, near: 1, far: 3 * ms, hold: ms},
		"long holds":    {nodes: 3, near: 1, far: 3 * ms, hold: 20 * ms},
		"beyond a poll": {nodes: 3, near: 2, far: 10 * ms, hold: 3 * time.Second},
		"a node down":   {nodes: 3, down: 1, near: 3, far: 5 * ms, hold: 5 * ms},
		"a semaphore":   {nodes: 3, near: 4, slots: 2, far: 5 * ms, hold: 10 * ms},
		"expiring keys": {nodes: 3, near: 2, far: 10 * ms, hold: 20 * ms,
			opts: []redlock.LockOption{redlock.WithMinHold(70 * ms)}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, tc.nodes, func(f *fixture.Fake) {
				users := []*fixture.User{userAt(f, tc.far)}
				for range tc.near {
					users = append(users, userAt(f, ms))
				}
				for _, n := range f.Nodes[:tc.down] {
					n.Faults().Down(true)
				}
				ctx, turns := f.WithTimeout(40*(tc.hold+tc.far)), make([]int, len(users))
				do := func(u *fixture.User) error {
					if tc.slots > 0 {
						return u.DoAny(ctx, redlock.Slots("k", tc.slots), fixture.WorkFor(tc.hold))
					}
					return u.Do(ctx, "k", fixture.WorkFor(tc.hold), tc.opts...)
				}
				var all sync.WaitGroup
				for i, u := range users {
					all.Go(func() {
						for do(u) == nil {
							turns[i]++
						}
					})
				}
				all.Wait()
				if 2*slices.Min(turns) <= slices.Max(turns) {
					f.Errorf("got %v turns, want about equal shares", turns)
				}
			})
		})
	}
}

// The head start is an eighth of the wait, so it covers a round trip after eight of them.
func TestADistantWaiterIsOvertakenForEightRoundTrips(t *testing.T) {
	t.Parallel()
	for _, roundTrip := range []time.Duration{70 * time.Millisecond, 200 * time.Millisecond} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			far := userAt(f, roundTrip)
			ctx, cancel := context.WithTimeout(f.Context(), 10*time.Second)
			var all sync.WaitGroup
			for range 3 {
				u := userAt(f, time.Millisecond)
				all.Go(func() {
					for u.Do(ctx, "k", fixture.WorkFor(50*time.Millisecond)) == nil {
					}
				})
			}
			time.Sleep(100 * time.Millisecond)
			began := time.Now()
			_, err := far.Lock(ctx, "k")
			f.WantErr(err)
			f.WantTook(began, 0, 12*roundTrip)
			cancel()
			all.Wait()
		})
	}
}

// The first waiter is cut off. The last one, its substitute, gives up around the release.
func TestAFreeLockDoesNotWaitForDepartedWaiters(t *testing.T) {
	t.Parallel()
	for _, after := range []time.Duration{-10 * time.Millisecond, 0, 10 * time.Millisecond} {
		t.Run(fmt.Sprint(after), func(t *testing.T) {
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				l := f.MustLock(f.User(redlock.Config{}), "k")
				first, last := userAt(f, time.Millisecond), userAt(f, time.Millisecond)
				go first.Lock(f.Context(), "k")
				time.Sleep(time.Second)
				won := f.LockInBackground(userAt(f, time.Millisecond), "k")
				time.Sleep(8 * time.Second)
				go last.Lock(f.WithTimeout(100*time.Millisecond+after), "k")
				first.Cut(0, 1, 2)
				time.Sleep(100 * time.Millisecond)
				freed := time.Now()
				f.WantErr(l.Unlock(f.Context()))
				<-won
				f.WantTook(freed, 0, 300*time.Millisecond)
			})
		})
	}
}

// One node refuses the winner, because the release reaches it late. It must not go on keeping the
// lock for that client, or the next holder would have a bare majority.
func TestAWinnerLeavesTheQueuesOfAllNodes(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		holder := f.User(redlock.Config{})
		second, third := userAt(f, time.Millisecond), userAt(f, time.Millisecond)
		f.WarmUp(holder)
		l := f.MustLock(holder, "k")
		holder.Links[2].Faults().DelayRequests(fakenode.Fixed(10 * time.Millisecond))
		go second.Do(f.Context(), "k", fixture.WorkFor(20*time.Millisecond))
		time.Sleep(20 * time.Millisecond)
		time.AfterFunc(20*time.Millisecond, func() { f.WantErr(l.Unlock(f.Context())) })
		_, err := third.Lock(f.Context(), "k")
		f.WantErr(err)
		time.Sleep(2 * time.Millisecond) // too soon for a repair
		f.WantKeys("k", 3)
	})
}

func TestAWriterAndBusyReadersTakeTurns(t *testing.T) {
	t.Parallel()
	for name, pause := range map[string]time.Duration{"with pauses": time.Second, "in a loop": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				slots, busy := redlock.Slots("catalog", 8), f.WithTimeout(6*time.Second)
				var all sync.WaitGroup
				loop := func(who string, pause time.Duration, call func() error) {
					for time.Sleep(pause); busy.Err() == nil; time.Sleep(pause) {
						if err := call(); err != nil {
							f.Errorf("%s: %v", who, err)
						}
					}
				}
				limit := redlock.WithMaxWait(3 * time.Second)
				readers := []*fixture.User{userAt(f, time.Millisecond), userAt(f, time.Millisecond)}
				writer := userAt(f, time.Millisecond)
				for i := range 24 {
					read := fixture.WorkFor(time.Duration(130+2*i) * time.Millisecond)
					all.Go(func() {
						loop("reader", 0, func() error {
							return readers[i%2].DoAny(f.Context(), slots, read, limit)
						})
					})
				}
				write := func(context.Context, []*redlock.Lock) error { return nil }
				loop("writer", pause, func() error { return writer.DoAll(f.Context(), slots, write, limit) })
				all.Wait()
			})
		})
	}
}

// Each of four clients has a backlog of transfers for one account, which also need the ledger.
func TestABacklogOfDoAllDoesNotDelayACallForALaterName(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		transfer := func(context.Context, []*redlock.Lock) error {
			time.Sleep(100 * time.Millisecond)
			return nil
		}
		var all sync.WaitGroup
		for account := range 4 {
			u, names := userAt(f, time.Millisecond), []string{fmt.Sprint("account ", account), "ledger"}
			for range 10 {
				all.Go(func() { f.WantErr(u.DoAll(f.Context(), names, transfer)) })
			}
		}
		u := userAt(f, time.Millisecond)
		time.Sleep(time.Second)
		f.WantErr(u.Do(f.Context(), "ledger", fixture.WorkFor(0), redlock.WithMaxWait(time.Second)))
		all.Wait()
	})
}

// DoAll wins "a" at 1 s, and gets to "c" at 3 s. By then, other calls of its client wait for "c".
func TestDoAllKeepsItsPlaceAmongTheCallsOfItsOwnClient(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		callsAt []time.Duration
		want    []string
	}{
		"later calls": {[]time.Duration{1500 * time.Millisecond, 2 * time.Second},
			[]string{"DoAll", "1.5s", "2s"}},
		"an earlier and a later call": {[]time.Duration{500 * time.Millisecond, 2 * time.Second},
			[]string{"500ms", "DoAll", "2s"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u, rival := userAt(f, time.Millisecond), userAt(f, time.Millisecond)
				var all sync.WaitGroup
				all.Go(func() { f.WantErr(rival.Do(f.Context(), "b", fixture.WorkFor(3*time.Second))) })
				all.Go(func() { f.WantErr(rival.Do(f.Context(), "c", fixture.WorkFor(4*time.Second))) })
				served := make(chan string, len(tc.want))
				for _, at := range tc.callsAt {
					all.Go(func() {
						time.Sleep(at)
						f.WantErr(u.Do(f.Context(), "c", func(context.Context, *redlock.Lock) error {
							served <- at.String()
							return nil
						}))
					})
				}
				time.Sleep(time.Second)
				began := time.Now()
				names := []string{"a", "b", "c"}
				f.WantErr(u.DoAll(f.Context(), names, func(context.Context, []*redlock.Lock) error {
					served <- "DoAll"
					return nil
				}))
				all.Wait()
				if got := []string{<-served, <-served, <-served}; !slices.Equal(got, tc.want) {
					f.Errorf("the calls were served in the order %q, want %q", got, tc.want)
				}
				if took := time.Since(began); took > 3100*time.Millisecond {
					f.Errorf("the calls took %v, want 3 s and a few round trips", took)
				}
			})
		})
	}
}
