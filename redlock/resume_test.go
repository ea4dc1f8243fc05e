package redlock_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// handOn detaches a lock, and lets u resume it, which must succeed.
func handOn(
	f *fixture.Fake, l *redlock.Lock, u *fixture.User, opts ...redlock.LockOption,
) *redlock.Lock {
	f.Helper()
	resumed, err := u.Resume(f.Context(), f.Detach(l), opts...)
	if err != nil {
		f.Fatalf("Resume: %v", err)
	}
	return resumed
}

func TestLateRequestsOfResumeLeaveWhatExtendForHasPromised(t *testing.T) {
	t.Parallel()
	for _, oldTTL := range []time.Duration{redlock.DefaultTTL, 30 * time.Second} {
		fixture.InBubble(t, 1, func(f *fixture.Fake) {
			u := f.User(redlock.Config{MaxTTL: oldTTL})
			l := f.MustLock(u, "k", redlock.WithTTL(oldTTL))
			f.Nodes[0].Faults().Repeat(fakenode.Repeats(1, 1, 2*time.Second, 3*time.Second))
			l = handOn(f, l, u, redlock.WithoutRenewal(), redlock.WithMaxHold(2*time.Second))
			time.Sleep(time.Second)
			f.Nodes[0].Faults().Clear()
			f.WantErr(l.ExtendFor(f.Context(), redlock.DefaultTTL))
			time.Sleep(3 * time.Second)
			if left := f.Nodes[0].TTL("k"); left < l.Remaining() || left > redlock.DefaultTTL {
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
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
				l := handOn(f, f.MustLock(a, "k"), a,
					redlock.WithMaxHold(3*time.Second), redlock.WithMinHold(c.minHold))
				began := time.Now()
				if c.extendFor > 0 {
					f.WantErr(l.ExtendFor(f.Context(), c.extendFor))
				}
				<-f.LockInBackground(b, "k")
				f.WantTook(began, c.want, c.want+100*time.Millisecond)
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
			fixture.InBubble(t, 3, func(f *fixture.Fake) {
				fixture.DelayReplies(2*time.Millisecond, f.Nodes[2])
				u := f.User(redlock.Config{})
				l := f.MustLock(u, "k")
				handOnOften := func() {
					for range 4 {
						time.Sleep(time.Second)
						l = handOn(f, l, u)
					}
					time.Sleep(time.Second)
				}
				for i := range f.Nodes {
					faults := f.Nodes[(first+i)%len(f.Nodes)].Faults()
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
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := warmUser(f), warmUser(f)
		l := f.MustLock(a, "k", redlock.WithoutRenewal())
		a.Cut(2)
		f.WantErr(l.Extend(f.Context()))
		time.Sleep(2 * fixture.DefaultTimeout)
		b.Cut(0)
		f.WantHeld(handOn(f, l, b))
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
		fixture.InBubble(t, nodes, func(f *fixture.Fake) {
			a, b := warmUser(f), warmUser(f)
			handle := f.Detach(f.MustLock(a, "k"))
			restore := snapshot(f.Nodes...)
			first, err := a.Resume(f.Context(), handle)
			f.WantErr(err)
			synctest.Wait()
			restore()
			second, err := b.Resume(f.Context(), handle)
			f.WantErr(err)
			f.WantAtMostOneValid(first, second)
		})
	}
}

// The first resumer has a larger MaxTTL, which the restarted node has forgotten.
func TestResumeWaitsForTheLargestMaxTTL(t *testing.T) {
	t.Parallel()
	for _, slow := range []int{0, 1} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			a, long := warmUser(f), f.User(redlock.Config{TTL: time.Minute})
			handle := f.Detach(f.MustLock(a, "k"))
			for _, n := range f.Nodes {
				owner, _ := n.Get("k")
				n.Set("k", owner, time.Minute)
			}
			restore := snapshot(f.Nodes[0])
			long.Cut(1)
			first, err := long.Resume(f.Context(), handle)
			f.WantErr(err)
			long.Cut(0, 2)
			restore()
			a.Cut(1, 2)
			_, _ = a.TryLock(f.Context(), "starts the quarantine")
			time.Sleep(12 * time.Second)
			f.Nodes[1].SetHash("ql:node", withMaxTTL(f.Nodes[1], time.Minute), 0)
			b := f.User(redlock.Config{})
			b.Cut(2)
			b.Links[slow].Faults().DelayReplies(fakenode.Fixed(5 * time.Millisecond))
			second, _ := b.Resume(f.Context(), handle, redlock.WithMaxWait(time.Second))
			f.WantHeld(first)
			f.WantAtMostOneValid(first, second)
		})
	}
}

// withMaxTTL returns the fields of a node's ql:node, as if a client with this MaxTTL had used it.
func withMaxTTL(n *fakenode.Node, maxTTL time.Duration) map[string]string {
	fields := n.Hash("ql:node")
	fields["max"] = fmt.Sprint(maxTTL.Milliseconds())
	return fields
}

func TestAHandleOutlastsARestart(t *testing.T) {
	t.Parallel()
	for _, ttl := range []time.Duration{redlock.DefaultTTL, 300 * time.Millisecond} {
		fixture.InBubble(t, 3, func(f *fixture.Fake) {
			u := warmUser(f)
			l := f.MustLock(u, "k", redlock.WithTTL(ttl))
			handle := f.Detach(l)
			time.Sleep(ttl / 2)
			snapshot(f.Nodes...)()
			rival, began := f.LockInBackground(u, "k"), time.Now()
			resumed, err := u.Resume(f.Context(), handle, redlock.WithTTL(ttl))
			f.WantErr(err)
			f.WantTook(began, redlock.DefaultTTL, redlock.DefaultTTL+time.Second)
			if resumed.Token() != l.Token() {
				f.Errorf("got the token %d, want %d", resumed.Token(), l.Token())
			}
			f.WantErr(resumed.Unlock(f.Context()))
			<-rival
		})
	}
}

func TestTheWaitOfResumeEndsAndLeavesTheHandleUsable(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 3, func(f *fixture.Fake) {
		a, b := warmUser(f), warmUser(f)
		handle := f.Detach(f.MustLock(a, "k"))
		snapshot(f.Nodes[:2]...)()
		began := time.Now()
		_, err := a.Resume(f.Context(), handle, redlock.WithMaxWait(time.Second))
		f.WantErr(err, redlock.ErrNoQuorum)
		_, err = a.Resume(f.WithTimeout(1500*time.Millisecond), handle)
		f.WantErr(err, redlock.ErrNoQuorum, context.DeadlineExceeded)
		time.AfterFunc(1500*time.Millisecond, func() { a.Close() })
		_, err = a.Resume(f.Context(), handle)
		f.WantErr(err, redlock.ErrClosed)
		f.WantTook(began, 4*time.Second, 4100*time.Millisecond)
		_, err = b.Resume(f.Context(), handle)
		f.WantErr(err)
	})
}

func TestResumeDoesNotWaitForNodesThatHaveLostTheKey(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 1, func(f *fixture.Fake) {
		u := warmUser(f)
		handle := f.Detach(f.MustLock(u, "k"))
		f.Nodes[0].RestartEmpty()
		began := time.Now()
		_, err := u.Resume(f.Context(), handle)
		f.WantErr(err, redlock.ErrLost)
		f.WantTook(began, 0, 100*time.Millisecond)
	})
}
