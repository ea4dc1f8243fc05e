package redlock_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
)

// handOn detaches a lock, and lets u resume it, which must succeed.
func (f *fixture) handOn(l *redlock.Lock, u *user, opts ...redlock.LockOption) *redlock.Lock {
	f.Helper()
	resumed, err := u.Resume(f.Context(), f.detach(l), opts...)
	if err != nil {
		f.Fatalf("Resume: %v", err)
	}
	return resumed
}

func TestLateRequestsOfResumeLeaveWhatExtendForHasPromised(t *testing.T) {
	t.Parallel()
	for _, oldTTL := range []time.Duration{redlock.DefaultTTL, 30 * time.Second} {
		inBubble(t, 1, func(f *fixture) {
			u := f.user(redlock.Config{MaxTTL: oldTTL})
			l := f.mustLock(u, "k", redlock.WithTTL(oldTTL))
			f.nodes[0].Faults().Repeat(fakenode.Repeats(1, 1, 2*time.Second, 3*time.Second))
			l = f.handOn(l, u, redlock.WithoutRenewal(), redlock.WithMaxHold(2*time.Second))
			time.Sleep(time.Second)
			f.nodes[0].Faults().Clear()
			f.wantErr(l.ExtendFor(f.Context(), redlock.DefaultTTL))
			time.Sleep(3 * time.Second)
			if left := f.nodes[0].TTL("k"); left < l.Remaining() || left > redlock.DefaultTTL {
				f.Errorf("old TTL %v: the key has %v left, want between the validity, %v, and the TTL",
					oldTTL, left, l.Remaining())
			}
		})
	}
}

func TestAResumedLockFreesItsNameAtItsLimit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ minHold, extendFor, want time.Duration }{
		"WithMaxHold":          {minHold: time.Second, want: 3 * time.Second},
		"a later ExtendFor":    {time.Second, 4 * time.Second, 4 * time.Second},
		"a longer WithMinHold": {3 * time.Second, time.Second, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				a, b := f.user(redlock.Config{}), f.user(redlock.Config{})
				l := f.handOn(f.mustLock(a, "k"), a,
					redlock.WithMaxHold(3*time.Second), redlock.WithMinHold(c.minHold))
				began := time.Now()
				if c.extendFor > 0 {
					f.wantErr(l.ExtendFor(f.Context(), c.extendFor))
				}
				<-f.lockInBackground(b, "k")
				f.wantTook(began, c.want, c.want+100*time.Millisecond)
			})
		})
	}
}

// No holder keeps the lock long enough to renew it.
func TestALockThatIsHandedOnSurvivesTheFailureOfEachNode(t *testing.T) {
	t.Parallel()
	for first := range 3 {
		t.Run(fmt.Sprint("first=", first), func(t *testing.T) {
			t.Parallel()
			inBubble(t, 3, func(f *fixture) {
				delayReplies(2*time.Millisecond, f.nodes[2])
				u := f.user(redlock.Config{})
				l := f.mustLock(u, "k")
				handOnOften := func() {
					for range 4 {
						time.Sleep(time.Second)
						l = f.handOn(l, u)
					}
					time.Sleep(time.Second)
				}
				for i := range f.nodes {
					faults := f.nodes[(first+i)%len(f.nodes)].Faults()
					handOnOften()
					faults.Down(true)
					handOnOften()
					faults.Down(false)
				}
			})
		})
	}
}

func TestAHandleKeepsANodeThatHasMissedOneRenewal(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		a, b := f.warmUser(), f.warmUser()
		l := f.mustLock(a, "k", redlock.WithoutRenewal())
		a.cut(2)
		f.wantErr(l.Extend(f.Context()))
		time.Sleep(2 * defaultTimeout)
		b.cut(0)
		f.wantHeld(f.handOn(l, b))
	})
}
