package redlock_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// Two sizes are special: rounds of up to five nodes use inline storage, and a single node is its
// own majority. Locks must behave the same with any number of nodes.
func TestAnyNumberOfNodes(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 5, 6, 7, 9} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, n, func(f *fixture.Fake) { exerciseLocks(f, (n-1)/2) })
		})
	}
}

// exerciseLocks runs every lock operation, with up to spare nodes cut off.
func exerciseLocks(f *fixture.Fake, spare int) {
	a, b := f.User(redlock.Config{}), f.User(redlock.Config{})
	f.WarmUp(a)
	f.WarmUp(b)

	l := f.MustLock(a, "k")
	f.WantKeys("k", len(f.Nodes))
	err := f.TryLock(b, "k")
	f.WantErr(err, redlock.ErrHeld)
	if round := f.RoundError(err); round.Nodes != len(f.Nodes) || round.Quorum != len(f.Nodes)/2+1 {
		f.Errorf("a round of %d nodes and a quorum of %d", round.Nodes, round.Quorum)
	}
	f.WantErr(l.Extend(f.Context()))
	for i := range spare {
		a.Cut(i)
	}
	time.Sleep(3 * redlock.DefaultTTL) // renewals
	f.WantHeld(l)
	f.WantErr(l.Unlock(f.Context()))
	for i := range spare {
		a.Heal(i)
	}
	time.Sleep(redlock.DefaultTTL)
	f.WantKeys("k", 0)

	next := f.MustLock(b, "k")
	if next.Token() <= l.Token() {
		f.Errorf("token %d after %d", next.Token(), l.Token())
	}
	f.WantErr(next.Unlock(f.Context()))
	wantOneWinner(f, a, b)
}

// wantOneWinner lets the users try concurrently. Exactly one must get the lock.
func wantOneWinner(f *fixture.Fake, users ...*fixture.User) {
	var wg sync.WaitGroup
	errs := make([]error, len(users))
	for i, u := range users {
		wg.Go(func() { _, errs[i] = u.TryLock(f.Context(), "both") })
	}
	wg.Wait()
	synctest.Wait()
	got := 0
	for _, err := range errs {
		if err == nil {
			got++
		} else if !errors.Is(err, redlock.ErrHeld) {
			f.Errorf("loser: %v, want ErrHeld", err)
		}
	}
	if got != 1 {
		f.Errorf("%d winners, want one", got)
	}
	time.Sleep(redlock.DefaultTTL) // renewals repair the loser's nodes
	f.WantKeys("both", len(f.Nodes))
}
