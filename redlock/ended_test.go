package redlock_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of renewals and extends that are queued or in flight when their lock ends.

// waysToEnd end a lock that has WithMinHold, and leave its keys on the nodes.
var waysToEnd = map[string]func(*fixture.Fake, *redlock.Lock){
	"Unlock": func(f *fixture.Fake, l *redlock.Lock) { f.WantErr(l.Unlock(f.Context())) },
	"Detach": func(f *fixture.Fake, l *redlock.Lock) { f.Detach(l) },
}

func TestALockThatHasEndedSendsNoExtend(t *testing.T) {
	t.Parallel()
	for name, end := range waysToEnd {
		t.Run(name, func(t *testing.T) {
			fixture.InBubble(t, 1, func(f *fixture.Fake) {
				l := f.MustLock(f.User(redlock.Config{}), "k", redlock.WithMinHold(5*time.Second))
				end(f, l)
				time.Sleep(time.Second)
				l.EnqueueRenewal()
				f.WantErr(l.Extend(f.Context()), redlock.ErrNotHeld)
				synctest.Wait()
				if got := f.Nodes[0].Count("extend"); got != 0 {
					f.Errorf("got %d extends, want none", got)
				}
			})
		})
	}
}

func TestARenewalInFlightDoesNotChangeALockThatHasEnded(t *testing.T) {
	t.Parallel()
	for name, end := range waysToEnd {
		for _, keyGone := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", key gone: ", keyGone), func(t *testing.T) {
				fixture.InBubble(t, 1, func(f *fixture.Fake) {
					var events fixture.EventRecorder
					u := f.User(redlock.Config{Observer: events.Observer(), RenewEvery: time.Second})
					l := f.MustLock(u, "k", redlock.WithMinHold(5*time.Second))
					until := l.Until()
					token, _ := f.Nodes[0].Get("k")
					if keyGone {
						f.Nodes[0].Delete("k")
					}
					fixture.DelayReplies(100*time.Millisecond, f.Nodes...)
					time.Sleep(1050 * time.Millisecond) // the node has executed the first renewal
					f.SetKey("k", token, 5*time.Second) // so that Unlock finds no loss of its own
					end(f, l)
					time.Sleep(time.Second)
					if got := l.Until(); !got.Equal(until) {
						f.Errorf("Until moved from %v to %v", until, got)
					}
					if lost, tracked := events.Losses(), u.HeldLocks(); len(lost) != 0 || tracked != 0 {
						f.Errorf("got the losses %v and %d held locks, want none", lost, tracked)
					}
				})
			})
		}
	}
}

func TestALockThatEndsRightAfterAnExtendIsNotTrackedAgain(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		decided, ended := make(chan struct{}), make(chan struct{})
		u := f.User(redlock.Config{Observer: &redlock.Observer{Round: func(r redlock.Round) {
			if r.Op == "extend" {
				close(decided)
				<-ended
			}
		}}})
		l := f.MustLock(u, "k")
		go func() {
			<-decided
			f.Detach(l)
			close(ended)
		}()
		f.WantErr(l.Extend(f.Context()))
		if got := u.HeldLocks(); got != 0 {
			f.Errorf("got %d held locks, want none", got)
		}
	})
}

func TestALockThatASuspensionEndsIsNotTrackedAgain(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		l := f.MustLock(u, "k")
		u.OnClockStep(time.Minute)
		f.WantLost(l)
		if got := u.HeldLocks(); got != 0 {
			f.Errorf("got %d held locks, want none", got)
		}
	})
}
