package claim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// introducePeers lets each replica win a tick, so that all know each other as peers. It returns how
// long a claim takes without contention.
func (f *fixture) introducePeers(t *testing.T) (uncontended time.Duration) {
	t.Helper()
	f.a.mustWinNext(t) // the first claim includes the handshake
	uncontended = f.a.mustWinNext(t)
	all := []*Claimer{f.a, f.b, f.c}
	for _, c := range all {
		tick := awaitFirstRank(t, c)
		c.mustWin(t, tick)
		for _, other := range all {
			other.mustLose(t, tick, taken)
		}
	}
	return uncontended
}

// awaitFirstRank waits for a tick at which c ranks first among the fixture's replicas.
func awaitFirstRank(t *testing.T, c *Claimer) Tick {
	t.Helper()
	all := peers{identities: []string{"a", "b", "c"}}
	for range 100 {
		time.Sleep(time.Second)
		if tick := tickAt(time.Now()); !all.ahead(ranking{c.Job, tick.ID()}, c.Access.Identity) {
			return tick
		}
	}
	t.Fatalf("%s never ranks first", c.Access.Identity)
	return Tick{}
}

func TestPeersShareTicksWithoutSplitVotes(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		uncontended, all := f.introducePeers(t), []*Claimer{f.a, f.b, f.c}
		for _, first := range slices.Repeat(all, 10) {
			tick := awaitFirstRank(t, first)
			var others sync.WaitGroup
			for _, other := range all {
				if other != first {
					others.Go(func() { other.mustLose(t, tick, taken) })
				}
			}
			time.Sleep(time.Millisecond) // the first-ranked replica fires last
			if g := first.mustWin(t, tick); g.Took > uncontended {
				t.Errorf("the claim took %v, want %v as without contention", g.Took, uncontended)
			}
			others.Wait()
			if took := time.Since(tick.At); took > headStart+uncontended/2 {
				t.Errorf("the others lost after %v, want one round after the head start", took)
			}
		}
	})
}

func TestStoppedPeerDelaysOneTick(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		uncontended := f.introducePeers(t)
		var delays []time.Duration
		for range 40 {
			if took := f.a.mustWinNext(t); took > uncontended {
				delays = append(delays, took-uncontended)
			}
		}
		if want := []time.Duration{headStart, headStart}; !slices.Equal(delays, want) {
			t.Errorf("got delays of %v, want %v", delays, want)
		}
	})
}

func TestHeadStartEndsWithContext(t *testing.T) {
	withFixture(t, func(t *testing.T, f *fixture) {
		f.introducePeers(t)
		tick := awaitFirstRank(t, f.b)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err := f.a.Claim(ctx, tick)
		took := time.Since(tick.At)
		if took != time.Millisecond || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v after %v, want the context's error after 1ms", err, took)
		}
		f.c.mustWin(t, tick)
	})
}

func TestHeadStartLeavesTimeToClaim(t *testing.T) {
	t.Parallel()
	at := time.Now()
	for _, c := range []struct{ grace, late, want time.Duration }{
		{0, 0, headStart},
		{0, -time.Second, headStart},
		{0, 4 * time.Millisecond, 6 * time.Millisecond},
		{0, time.Second, 0},
		{20 * time.Millisecond, 0, 2 * time.Millisecond},
	} {
		got := max(NewTick(at, time.Time{}, c.grace).headStartLeft(at.Add(c.late)), 0)
		if got != c.want {
			t.Errorf("Grace %v, %v late: got %v, want %v", c.grace, c.late, got, c.want)
		}
	}
}

func TestOnlyRecentPeersAreKept(t *testing.T) {
	t.Parallel()
	var all []string
	for i := range 3 * maxPeers {
		all = append(all, fmt.Sprint("replica-", i))
	}
	var order ranking
	slices.SortFunc(all, order.compare)
	slices.Reverse(all) // each winner ranks first, so only the limit drops peers
	var p peers
	for _, name := range all {
		p.recordWinner(order, name)
		p.recordWinner(order, name)
	}
	if want := all[2*maxPeers:]; !slices.Equal(p.identities, want) {
		t.Errorf("got %v, want %v", p.identities, want)
	}
}
