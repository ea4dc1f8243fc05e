package guardtest

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// wantCounters fails the test unless so many nodes have the name's fencing counter.
func wantCounters(f *fixture.Fake, name string, want int) {
	f.Helper()
	synctest.Wait()
	got := 0
	for _, n := range f.Nodes {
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
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u, other := f.User(redlock.Config{}), f.User(redlock.Config{})
		unguarded := f.User(redlock.Config{DisableRestartGuard: true})
		f.Use(u, "idle")
		f.Use(u, "kept", redlock.WithMinHold(5*time.Second))
		f.Use(u, "held")
		f.MustLock(other, "held")
		f.Use(unguarded, "unguarded")
		for range 30 {
			f.Use(u, "busy")
			time.Sleep(time.Second)
		}
		for name, want := range map[string]int{
			"idle": 0, "kept": 0, "held": 3, "unguarded": 3, "busy": 3,
		} {
			wantCounters(f, name, want)
		}
	})
}

func TestABurstLeavesTwoGenerationsOfCounters(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		fixture.DelayReplies(time.Millisecond, f.Nodes...)
		u := f.User(redlock.Config{})
		for i := range 3500 {
			f.Use(u, fmt.Sprint("order ", i))
		}
		if left := len(f.Nodes[0].Keys()); left > 2*1024+1 {
			f.Errorf("%d keys are left", left)
		}
	})
}

func TestTokensIncreaseAfterCountersAreDeleted(t *testing.T) {
	t.Parallel()
	stepBack := func(f *fixture.Fake, u *fixture.User) {
		for _, n := range f.Nodes { // one by one, or the client would blame its own clock
			n.StepClock(-10 * time.Minute)
			f.Use(u, "other")
			time.Sleep(time.Minute)
		}
	}
	for name, event := range map[string]func(*fixture.Fake, *fixture.User){
		"nothing else":             func(*fixture.Fake, *fixture.User) {},
		"the clocks were set back": stepBack,
		"Admit": func(f *fixture.Fake, u *fixture.User) {
			f.WantErr(u.Admit(f.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				u, slow := f.User(redlock.Config{}), f.User(redlock.Config{})
				unguarded := f.User(redlock.Config{DisableRestartGuard: true})
				slow.Clock.StepWall(-20 * time.Minute)
				unguarded.Clock.StepWall(-20 * time.Minute)
				legacy := legacyClient{f, 20 * time.Minute}
				next := map[string]func(string) uint64{
					"slow":      func(name string) uint64 { return f.Use(slow, name) },
					"unguarded": func(name string) uint64 { return f.Use(unguarded, name) },
					"legacy":    legacy.token,
				}
				last := make(map[string]uint64)
				for name := range next {
					last[name] = f.Use(u, name)
				}
				time.Sleep(fixture.ForgetTime)
				event(f, u)
				for name, take := range next {
					wantCounters(f, name, 0)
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
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.Nodes[2].Set("report", "stale", time.Minute)
		l := f.MustLock(u, "report")
		for i := range 90 {
			f.Use(u, fmt.Sprint("order ", i))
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
			f.Nodes[0].Delete("report")
		}
	})
}

// Such a client's tokens come from the nodes' floor, and its own clock never gets above them.
func TestAClientWhoseClockIsBehindDeletesItsCounters(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		u.Clock.StepWall(-10 * time.Minute)
		time.Sleep(time.Minute)
		f.Use(u, "order")
		last := f.Use(u, "order")
		time.Sleep(fixture.ForgetTime)
		wantCounters(f, "order", 0)
		if token := f.Use(u, "order"); token <= last {
			f.Errorf("token %d after %d", token, last)
		}
	})
}

// Admit lowers a floor that an earlier Admit with a larger MaxTTL has set. A token from that floor
// must keep its counter.
func TestACounterAheadOfTheClockStays(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		f.WantErr(f.User(redlock.Config{MaxTTL: 10 * time.Minute}).Admit(f.Context()))
		f.Use(u, "k")
		time.Sleep(fixture.ForgetTime)
		wantCounters(f, "k", 3)
	})
}

// A busy rival takes a lock whose key has vanished. It releases the lock and deletes its counter
// before the holder's next renewal.
func TestDoReportsARivalWhoseCounterIsDeleted(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u, rival := f.User(redlock.Config{}), f.User(redlock.Config{})
		err := u.Do(f.Context(), "k", func(ctx context.Context, _ *redlock.Lock) error {
			f.Nodes[0].Delete("k")
			fixture.DelayReplies(100*time.Microsecond, f.Nodes...)
			f.Use(rival, "k")
			for i := range 2100 {
				f.Use(rival, fmt.Sprint("order ", i))
			}
			wantCounters(f, "k", 0)
			f.WantErr(ctx.Err())
			return nil
		})
		f.WantErr(err, redlock.ErrLost)
	})
}

// Each generation of a busy client ends while its tokens are still ahead of a node's clock.
func TestABusyClientDeletesCountersThatWereAheadOfANode(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*fixture.Fake, *fixture.User){
		"a node is behind": func(f *fixture.Fake, _ *fixture.User) {
			f.Nodes[0].StepClock(-3 * time.Second)
		},
		"the client is ahead": func(_ *fixture.Fake, u *fixture.User) {
			u.Clock.StepWall(5 * time.Second)
		},
		"after Admit": func(f *fixture.Fake, u *fixture.User) {
			f.WantErr(u.Admit(f.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 2, func(f *fixture.Fake) { // each lock needs both nodes
				u := f.User(redlock.Config{})
				prepare(f, u)
				fixture.DelayReplies(100*time.Microsecond, f.Nodes...)
				for i := range 2100 {
					f.Use(u, fmt.Sprint("order ", i))
				}
				time.Sleep(fixture.ForgetTime)
				for _, n := range f.Nodes {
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
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u, slow := f.User(redlock.Config{}), f.User(redlock.Config{})
		slow.Clock.StepWall(-time.Minute)
		fixture.DelayReplies(time.Millisecond,
			f.Nodes[2]) // so Resume repairs it, which raises its counter
		handle, err := f.MustLock(u, "order").Detach()
		f.WantErr(err)
		l, err := slow.Resume(f.Context(), handle)
		f.WantErr(err)
		f.WantErr(l.Unlock(f.Context()))
		time.Sleep(fixture.ForgetTime)
		wantCounters(f, "order", 0)
	})
}
