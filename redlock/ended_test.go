package redlock_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Tests of renewals and extends that are queued or in flight when their lock ends.

// waysToEnd end a lock that has WithMinHold, and leave its keys on the nodes.
var waysToEnd = map[string]func(*fixture, *redlock.Lock){
	"Unlock": func(f *fixture, l *redlock.Lock) { f.wantErr(l.Unlock(f.Context())) },
	"Detach": func(f *fixture, l *redlock.Lock) { f.detach(l) },
}

func TestALockThatHasEndedSendsNoExtend(t *testing.T) {
	t.Parallel()
	for name, end := range waysToEnd {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, func(f *fixture) {
				l := f.mustLock(f.user(redlock.Config{}), "k", redlock.WithMinHold(5*time.Second))
				end(f, l)
				time.Sleep(time.Second)
				l.EnqueueRenewal()
				f.wantErr(l.Extend(f.Context()), redlock.ErrNotHeld)
				synctest.Wait()
				if got := f.nodes[0].Count("extend"); got != 0 {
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
				inBubble(t, 1, func(f *fixture) {
					var events eventRecorder
					u := f.user(redlock.Config{Observer: events.observer(), RenewEvery: time.Second})
					l := f.mustLock(u, "k", redlock.WithMinHold(5*time.Second))
					until := l.Until()
					token, _ := f.nodes[0].Get("k")
					if keyGone {
						f.nodes[0].Delete("k")
					}
					delayReplies(100*time.Millisecond, f.nodes...)
					time.Sleep(1050 * time.Millisecond) // the node has executed the first renewal
					f.setKey("k", token, 5*time.Second) // so that Unlock finds no loss of its own
					end(f, l)
					time.Sleep(time.Second)
					if got := l.Until(); !got.Equal(until) {
						f.Errorf("Until moved from %v to %v", until, got)
					}
					if lost, tracked := events.losses(), u.HeldLocks(); len(lost) != 0 || tracked != 0 {
						f.Errorf("got the losses %v and %d held locks, want none", lost, tracked)
					}
				})
			})
		}
	}
}

func TestALockThatEndsRightAfterAnExtendIsNotTrackedAgain(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		decided, ended := make(chan struct{}), make(chan struct{})
		u := f.user(redlock.Config{Observer: &redlock.Observer{Round: func(r redlock.Round) {
			if r.Op == "extend" {
				close(decided)
				<-ended
			}
		}}})
		l := f.mustLock(u, "k")
		go func() {
			<-decided
			f.detach(l)
			close(ended)
		}()
		f.wantErr(l.Extend(f.Context()))
		if got := u.HeldLocks(); got != 0 {
			f.Errorf("got %d held locks, want none", got)
		}
	})
}

func TestALockThatASuspensionEndsIsNotTrackedAgain(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.user(redlock.Config{})
		l := f.mustLock(u, "k")
		u.OnClockStep(time.Minute)
		f.wantLost(l)
		if got := u.HeldLocks(); got != 0 {
			f.Errorf("got %d held locks, want none", got)
		}
	})
}
