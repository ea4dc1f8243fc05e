package redlock_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// Two sizes are special: rounds of up to five nodes use inline storage, and a single node is its
// own majority. Locks must behave the same with any number of nodes.
func TestAnyNumberOfNodes(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 2, 5, 6, 7, 9} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			inBubble(t, n, func(r *fixture) { r.exerciseLocks((n - 1) / 2) })
		})
	}
}

// exerciseLocks runs every lock operation, with up to spare nodes cut off.
func (r *fixture) exerciseLocks(spare int) {
	a, b := r.user(redlock.Config{}), r.user(redlock.Config{})
	r.warmUp(a)
	r.warmUp(b)

	l := r.mustLock(a, "k")
	r.wantKeys("k", len(r.nodes))
	err := r.tryLock(b, "k")
	r.wantErr(err, redlock.ErrHeld)
	if round := r.roundError(err); round.Nodes != len(r.nodes) || round.Quorum != len(r.nodes)/2+1 {
		r.Errorf("a round of %d nodes and a quorum of %d", round.Nodes, round.Quorum)
	}
	r.wantErr(l.Extend(r.Context()))
	for i := range spare {
		a.cut(true, i)
	}
	time.Sleep(3 * redlock.DefaultTTL) // renewals
	r.wantHeld(l)
	r.wantErr(l.Unlock(r.Context()))
	for i := range spare {
		a.cut(false, i)
	}
	time.Sleep(redlock.DefaultTTL)
	r.wantKeys("k", 0)

	next := r.mustLock(b, "k")
	if next.Token() <= l.Token() {
		r.Errorf("token %d after %d", next.Token(), l.Token())
	}
	r.wantErr(next.Unlock(r.Context()))
	r.wantOneWinner(a, b)
}

// wantOneWinner lets the users try concurrently. Exactly one must get the lock.
func (r *fixture) wantOneWinner(users ...*user) {
	var wg sync.WaitGroup
	errs := make([]error, len(users))
	for i, u := range users {
		wg.Go(func() { _, errs[i] = u.TryLock(r.Context(), "both") })
	}
	wg.Wait()
	synctest.Wait()
	got := 0
	for _, err := range errs {
		if err == nil {
			got++
		} else if !errors.Is(err, redlock.ErrHeld) {
			r.Errorf("loser: %v, want ErrHeld", err)
		}
	}
	if got != 1 {
		r.Errorf("%d winners, want one", got)
	}
	time.Sleep(redlock.DefaultTTL) // renewals repair the loser's nodes
	r.wantKeys("both", len(r.nodes))
}
