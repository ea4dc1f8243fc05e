package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// forgetTime is how long a client takes at most to delete the counter of a released lock.
const forgetTime = 2*redlock.DefaultTTL + time.Second

// use takes and releases a lock, and returns its fencing token.
func (f *fixture) use(u *user, name string, opts ...redlock.LockOption) uint64 {
	f.Helper()
	l, err := u.Lock(f.withTimeout(time.Minute), name, opts...)
	if err != nil {
		f.Fatal(err)
	}
	f.wantErr(l.Unlock(f.Context()))
	return l.Token()
}

// wantCounters fails the test unless so many nodes have the name's fencing counter.
func (f *fixture) wantCounters(name string, want int) {
	f.Helper()
	synctest.Wait()
	got := 0
	for _, n := range f.nodes {
		if _, ok := n.HGet("ql:h:"+name, "token"); ok {
			got++
		}
	}
	if got != want {
		f.Errorf("%d nodes have the counter of %q, want %d", got, name, want)
	}
}

func TestOnlyIdleCountersAreDeleted(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u, other := f.user(redlock.Config{}), f.user(redlock.Config{})
		unguarded := f.user(redlock.Config{DisableRestartGuard: true})
		f.use(u, "idle")
		f.use(u, "kept", redlock.WithMinHold(5*time.Second))
		f.use(u, "held")
		f.mustLock(other, "held")
		f.use(unguarded, "unguarded")
		for range 30 {
			f.use(u, "busy")
			time.Sleep(time.Second)
		}
		for name, want := range map[string]int{
			"idle": 0, "kept": 0, "held": 3, "unguarded": 3, "busy": 3,
		} {
			f.wantCounters(name, want)
		}
	})
}

func TestABurstLeavesTwoGenerationsOfCounters(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		delayReplies(time.Millisecond, f.nodes...)
		u := f.user(redlock.Config{})
		for i := range 3500 {
			f.use(u, fmt.Sprint("order ", i))
		}
		if left := len(f.nodes[0].Keys()); left > 2*1024+1 {
			f.Errorf("%d keys are left", left)
		}
	})
}

func TestTokensIncreaseAfterCountersAreDeleted(t *testing.T) {
	t.Parallel()
	stepBack := func(f *fixture, u *user) {
		for _, n := range f.nodes { // one by one, or the client would blame its own clock
			n.StepClock(-10 * time.Minute)
			f.use(u, "other")
			time.Sleep(time.Minute)
		}
	}
	for name, event := range map[string]func(*fixture, *user){
		"nothing else":             func(*fixture, *user) {},
		"the clocks were set back": stepBack,
		"Admit":                    func(f *fixture, u *user) { f.wantErr(u.Admit(f.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				u, slow := f.user(redlock.Config{}), f.user(redlock.Config{})
				unguarded := f.user(redlock.Config{DisableRestartGuard: true})
				slow.clock.stepWall(-20 * time.Minute)
				unguarded.clock.stepWall(-20 * time.Minute)
				legacy := legacyClient{f, 20 * time.Minute}
				next := map[string]func(string) uint64{
					"slow":      func(name string) uint64 { return f.use(slow, name) },
					"unguarded": func(name string) uint64 { return f.use(unguarded, name) },
					"legacy":    legacy.token,
				}
				last := make(map[string]uint64)
				for name := range next {
					last[name] = f.use(u, name)
				}
				time.Sleep(forgetTime)
				event(f, u)
				for name, take := range next {
					f.wantCounters(name, 0)
					if token := take(name); token <= last[name] {
						f.Errorf("%s: token %d after %d", name, token, last[name])
					}
				}
			})
		})
	}
}

// A node that missed the lock gets its counter from the floor, which other names have raised.
func TestInspectShowsTheHoldersTokenAfterARepair(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.nodes[2].Set("report", "stale", time.Minute)
		l := f.mustLock(u, "report")
		for i := range 90 {
			f.use(u, fmt.Sprint("order ", i))
			time.Sleep(time.Second)
		}
		for _, votes := range []int{3, 2} {
			s, err := u.Inspect(f.Context(), "report")
			if repaired := s.PerNode[2].Token; repaired <= l.Token() {
				f.Fatalf("the repaired node has the counter %d, want more than %d", repaired, l.Token())
			}
			if err != nil || s.Votes != votes || s.Token != l.Token() {
				f.Errorf("got %d votes, token %d, %v; want %d, %d", s.Votes, s.Token, err, votes, l.Token())
			}
			f.nodes[0].Delete("report")
		}
	})
}

// Such a client's tokens come from the nodes' floor, and its own clock never gets above them.
func TestAClientWhoseClockIsBehindDeletesItsCounters(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		u.clock.stepWall(-10 * time.Minute)
		time.Sleep(time.Minute)
		f.use(u, "order")
		last := f.use(u, "order")
		time.Sleep(forgetTime)
		f.wantCounters("order", 0)
		if token := f.use(u, "order"); token <= last {
			f.Errorf("token %d after %d", token, last)
		}
	})
}

// Admit lowers a floor that an earlier Admit with a larger MaxTTL has set. A token from that floor
// must keep its counter.
func TestACounterAheadOfTheClockStays(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u := f.user(redlock.Config{})
		f.wantErr(f.user(redlock.Config{MaxTTL: 10 * time.Minute}).Admit(f.Context()))
		f.use(u, "k")
		time.Sleep(forgetTime)
		f.wantCounters("k", 3)
	})
}

// A busy rival takes a lock whose key has vanished. It releases the lock and deletes its counter
// before the holder's next renewal.
func TestDoReportsARivalWhoseCounterIsDeleted(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u, rival := f.user(redlock.Config{}), f.user(redlock.Config{})
		err := u.Do(f.Context(), "k", func(ctx context.Context, _ *redlock.Lock) error {
			f.nodes[0].Delete("k")
			delayReplies(100*time.Microsecond, f.nodes...)
			f.use(rival, "k")
			for i := range 2100 {
				f.use(rival, fmt.Sprint("order ", i))
			}
			f.wantCounters("k", 0)
			f.wantErr(ctx.Err())
			return nil
		})
		f.wantErr(err, redlock.ErrLost)
	})
}

// Each generation of a busy client ends while its tokens are still ahead of a node's clock.
func TestABusyClientDeletesCountersThatWereAheadOfANode(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*fixture, *user){
		"a node is behind":    func(f *fixture, _ *user) { f.nodes[0].StepClock(-3 * time.Second) },
		"the client is ahead": func(_ *fixture, u *user) { u.clock.stepWall(5 * time.Second) },
		"after Admit":         func(f *fixture, u *user) { f.wantErr(u.Admit(f.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 2, func(f *fixture) { // each lock needs both nodes
				u := f.user(redlock.Config{})
				prepare(f, u)
				delayReplies(100*time.Microsecond, f.nodes...)
				for i := range 2100 {
					f.use(u, fmt.Sprint("order ", i))
				}
				time.Sleep(forgetTime)
				for _, n := range f.nodes {
					if left := len(n.Keys()); left > 2 {
						f.Errorf("%s has %d keys, want no counters", n.Name(), left)
					}
				}
			})
		})
	}
}

// Only the handle shows such a client how large the counter is.
func TestAClientWhoseClockIsBehindDeletesTheCounterOfAResumedLock(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		u, slow := f.user(redlock.Config{}), f.user(redlock.Config{})
		slow.clock.stepWall(-time.Minute)
		delayReplies(time.Millisecond, f.nodes[2]) // so Resume repairs it, which raises its counter
		handle, err := f.mustLock(u, "order").Detach()
		f.wantErr(err)
		l, err := slow.Resume(f.Context(), handle)
		f.wantErr(err)
		f.wantErr(l.Unlock(f.Context()))
		time.Sleep(forgetTime)
		f.wantCounters("order", 0)
	})
}
