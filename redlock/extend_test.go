package redlock_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestExtendAtTheEndOfMaxHold(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k", redlock.WithMaxHold(11*time.Second),
			redlock.WithoutRenewal())
		time.Sleep(9 * time.Second)
		f.WantErr(l.Extend(f.Context()))
		if left := l.Remaining(); left > 2*time.Second {
			t.Errorf("%v remaining, beyond WithMaxHold", left)
		}
		f.WantErr(l.Extend(f.Context())) // again; the validity cannot grow
		f.WantHeld(l)
		<-l.Lost()
		cause := context.Cause(l.Context())
		if !strings.Contains(fmt.Sprint(cause), "WithMaxHold of 11s") {
			t.Errorf("cause %v, want WithMaxHold named", cause)
		}
	})
}

func TestExtendForMovesTheLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ maxHold, d time.Duration }{
		"later":                   {time.Minute, 30 * time.Minute},
		"earlier":                 {time.Hour, 2 * time.Second},
		"from less than the TTL":  {4 * time.Second, time.Minute},
		"before a renewal's keys": {time.Hour, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				l := f.MustLock(f.User(redlock.Config{}), "k", redlock.WithMaxHold(c.maxHold))
				f.WantErr(l.ExtendFor(f.Context(), 0), redlock.ErrInvalid)
				fixture.DelayReplies(10*time.Millisecond, f.Nodes...)
				time.Sleep(redlock.DefaultTTL/3 + time.Millisecond) // a renewal is in flight
				began := time.Now()
				f.WantErr(l.ExtendFor(f.Context(), c.d))
				ttl := f.Nodes[0].TTL("k")
				if ttl > redlock.DefaultTTL || ttl < redlock.DefaultTTL-time.Second {
					f.Errorf("the key has a TTL of %v, want the client's TTL", ttl)
				}
				<-l.Lost()
				f.WantTook(began, c.d-min(c.d/5, 2*time.Second), c.d)
			})
		})
	}
}

func TestExtendForNeedsAMajority(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		u, began := f.User(redlock.Config{}), time.Now()
		l := f.MustLock(u, "k", redlock.WithMaxHold(time.Minute))
		u.Cut(0, 1)
		f.WantErr(l.ExtendFor(f.Context(), time.Hour), redlock.ErrNoQuorum)
		u.Heal(0, 1)
		<-l.Lost()
		f.WantTook(began, 58*time.Second, time.Minute)
		l = f.MustLock(u, "manual", redlock.WithoutRenewal())
		f.WantErr(l.ExtendFor(f.Context(), time.Hour), redlock.ErrInvalid)
	})
}

// sibson/redbeat #127: a lease was extended without an owner check.
func TestExtendNeverTouchesAnotherClientsKey(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		a := f.User(redlock.Config{})
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		for _, n := range f.Nodes[:3] {
			n.Set("k", "ql1:B/1", 5*time.Second)
		}
		time.Sleep(time.Second)
		err := l.Extend(f.Context())
		f.WantErr(err, redlock.ErrLost)
		if round := f.RoundError(err); round.Holder != "B" || round.Remaining != 4*time.Second {
			t.Errorf("got holder %q for %v, want B for 4s", round.Holder, round.Remaining)
		}
		f.WantLost(l)
		synctest.Wait()
		for i, n := range f.Nodes[:3] {
			if text, _ := n.Get("k"); text != "ql1:B/1" || n.TTL("k") != 4*time.Second {
				t.Errorf("node %d: %q for %v, want B's for 4s", i, text, n.TTL("k"))
			}
		}
		f.WantKeys("k", 3)
	})
}

func TestExtendForFailsIfItsLimitPassesDuringTheRound(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k")
		fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
		time.AfterFunc(50*time.Millisecond, func() { // the process is paused for 2 s
			u.Clock.Mono.Add(int64(2 * time.Second))
			u.Clock.StepWall(2 * time.Second)
		})
		f.WantErr(l.ExtendFor(f.Context(), time.Second), redlock.ErrLost)
		f.WantLost(l)
	})
}

func TestALimitWithinTheValidityNeedsNoRenewal(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k")
		began := time.Now()
		f.WantErr(l.ExtendFor(f.Context(), 3*time.Second))
		<-l.Lost()
		f.WantTook(began, 2990*time.Millisecond, 3*time.Second)
		if got := f.Nodes[0].Count("extend"); got != 1 {
			f.Errorf("got %d extends, want only that of ExtendFor", got)
		}
	})
}

func TestTheExtendForThatBeganLastSetsTheLimit(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		l := f.MustLock(f.User(redlock.Config{}), "k")
		// The first call needs the slow node, and so is decided after the second.
		f.Nodes[1].Refuse("ERR not now", "extend")
		fixture.DelayReplies(100*time.Millisecond, f.Nodes[2])
		first := make(chan error)
		go func() { first <- l.ExtendFor(f.Context(), time.Hour) }()
		time.Sleep(10 * time.Millisecond)
		f.Nodes[1].Refuse("")
		f.WantErr(l.ExtendFor(f.Context(), 2*time.Second))
		f.WantErr(<-first)
		time.Sleep(2 * time.Second)
		f.WantLost(l)
	})
}
