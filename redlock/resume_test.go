package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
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

// snapshot returns a function that restarts the nodes with the data that they have now.
func snapshot(nodes ...*fakenode.Node) (restore func()) {
	var restarts []func()
	for _, n := range nodes {
		data := n.Snapshot()
		restarts = append(restarts, func() { n.RestartFromSnapshot(data) })
	}
	return func() {
		for _, restart := range restarts {
			restart()
		}
	}
}

func TestAUsedHandleFromASnapshotGivesNoSecondHolder(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		inBubble(t, nodes, func(f *fixture) {
			a, b := f.warmUser(), f.warmUser()
			handle := f.detach(f.mustLock(a, "k"))
			restore := snapshot(f.nodes...)
			first, err := a.Resume(f.Context(), handle)
			f.wantErr(err)
			synctest.Wait()
			restore()
			second, err := b.Resume(f.Context(), handle)
			f.wantErr(err)
			f.wantAtMostOneValid(first, second)
		})
	}
}

// The first resumer has a larger MaxTTL, which the restarted node has forgotten.
func TestResumeWaitsForTheLargestMaxTTL(t *testing.T) {
	t.Parallel()
	for _, slow := range []int{0, 1} {
		inBubble(t, 3, func(f *fixture) {
			a, long := f.warmUser(), f.user(redlock.Config{TTL: time.Minute})
			handle := f.detach(f.mustLock(a, "k"))
			for _, n := range f.nodes {
				owner, _ := n.Get("k")
				n.Set("k", owner, time.Minute)
			}
			restore := snapshot(f.nodes[0])
			long.cut(1)
			first, err := long.Resume(f.Context(), handle)
			f.wantErr(err)
			long.cut(0, 2)
			restore()
			a.cut(1, 2)
			_, _ = a.TryLock(f.Context(), "starts the quarantine")
			time.Sleep(12 * time.Second)
			f.nodes[1].SetHash("ql:node", f.withMaxTTL(f.nodes[1], time.Minute), 0)
			b := f.user(redlock.Config{})
			b.cut(2)
			b.links[slow].Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
			second, _ := b.Resume(f.Context(), handle, redlock.WithMaxWait(time.Second))
			f.wantHeld(first)
			f.wantAtMostOneValid(first, second)
		})
	}
}

// withMaxTTL returns the fields of a node's ql:node, as if a client with this MaxTTL had used it.
func (*fixture) withMaxTTL(n *fakenode.Node, maxTTL time.Duration) map[string]string {
	fields := n.Hash("ql:node")
	fields["max"] = fmt.Sprint(maxTTL.Milliseconds())
	return fields
}

func TestAHandleOutlastsARestart(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{redlock.DefaultTTL, 300 * time.Millisecond} {
		inBubble(t, 3, func(f *fixture) {
			u := f.warmUser()
			l := f.mustLock(u, "k", redlock.WithTTL(ttl))
			handle := f.detach(l)
			time.Sleep(ttl / 2)
			snapshot(f.nodes...)()
			rival, began := f.lockInBackground(u, "k"), time.Now()
			resumed, err := u.Resume(f.Context(), handle, redlock.WithTTL(ttl))
			f.wantErr(err)
			f.wantTook(began, redlock.DefaultTTL, redlock.DefaultTTL+time.Second)
			if resumed.Token() != l.Token() {
				f.Errorf("got the token %d, want %d", resumed.Token(), l.Token())
			}
			f.wantErr(resumed.Unlock(f.Context()))
			<-rival
		})
	}
}

func TestTheWaitOfResumeEndsAndLeavesTheHandleUsable(t *testing.T) {
	t.Parallel()
	inBubble(t, 3, func(f *fixture) {
		a, b := f.warmUser(), f.warmUser()
		handle := f.detach(f.mustLock(a, "k"))
		snapshot(f.nodes[:2]...)()
		began := time.Now()
		_, err := a.Resume(f.Context(), handle, redlock.WithMaxWait(time.Second))
		f.wantErr(err, redlock.ErrNoQuorum)
		_, err = a.Resume(f.withTimeout(1500*time.Millisecond), handle)
		f.wantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		time.AfterFunc(1500*time.Millisecond, func() { a.Close() })
		_, err = a.Resume(f.Context(), handle)
		f.wantErr(err, redlock.ErrClosed)
		f.wantTook(began, 4*time.Second, 4100*time.Millisecond)
		_, err = b.Resume(f.Context(), handle)
		f.wantErr(err)
	})
}

func TestResumeDoesNotWaitForNodesThatHaveLostTheKey(t *testing.T) {
	t.Parallel()
	inBubble(t, 1, func(f *fixture) {
		u := f.warmUser()
		handle := f.detach(f.mustLock(u, "k"))
		f.nodes[0].RestartEmpty()
		began := time.Now()
		_, err := u.Resume(f.Context(), handle)
		f.wantErr(err, redlock.ErrLost)
		f.wantTook(began, 0, 100*time.Millisecond)
	})
}
