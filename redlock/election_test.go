package redlock_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// In an election, several clients call TryLock for one name at the same moment. In virtual time
// only messages take time, so the time to a winner depends on the protocol and not on the machine.
func TestElectionsInVirtualTime(t *testing.T) {
	t.Parallel()
	elections := long.Size(100, 10)
	for _, contenders := range []int{2, 3, 5, 10, 20} {
		t.Run(fmt.Sprintf("contenders=%d", contenders), func(t *testing.T) {
			t.Parallel()
			fixture.InBubble(t, 5, func(f *fixture.Fake) {
				t, clients := f.T, electionClients(f, contenders)
				var stats electionStats
				for n := range elections {
					stats.runElection(t, clients, fmt.Sprint("election ", n))
					time.Sleep(20 * time.Millisecond)
				}
				slices.Sort(stats.timesToWin)
				p90 := stats.timesToWin[len(stats.timesToWin)*9/10]
				t.Logf("p90 %v; losers got ErrHeld %d times and ErrNoQuorum %d times",
					p90, stats.held, stats.split)
				if p90 > 20*time.Millisecond {
					t.Errorf("p90 of the time to a winner is %v, want at most 20ms: do clients"+
						" that yield a split vote retry too soon?", p90)
				}
				if stats.split > stats.held/50 {
					t.Errorf("%d losers got ErrNoQuorum and %d got ErrHeld, want nearly all to get"+
						" ErrHeld", stats.split, stats.held)
				}
			})
		})
	}
}

// electionStats sums up a series of elections.
type electionStats struct {
	timesToWin []time.Duration
	held       int // losers that got ErrHeld
	split      int // losers that got ErrNoQuorum
}

// runElection fails the test unless exactly one client wins. The winner keeps the lock until every
// client has its answer, so a second winner would be a second holder.
func (s *electionStats) runElection(t *testing.T, clients []*redlock.Client, name string) {
	t.Helper()
	locks := make([]*redlock.Lock, len(clients))
	errs := make([]error, len(clients))
	took := make([]time.Duration, len(clients))
	start := time.Now()
	var wg sync.WaitGroup
	for i, c := range clients {
		wg.Go(func() {
			locks[i], errs[i] = c.TryLock(t.Context(), name)
			took[i] = time.Since(start)
		})
	}
	wg.Wait()
	winners := 0
	for i, err := range errs {
		switch {
		case err == nil:
			winners++
			s.timesToWin = append(s.timesToWin, took[i])
			if err := locks[i].Unlock(t.Context()); err != nil {
				t.Errorf("%s: Unlock: %v", name, err)
			}
		case errors.Is(err, redlock.ErrHeld):
			s.held++
		case errors.Is(err, redlock.ErrNoQuorum):
			s.split++
		}
	}
	if winners != 1 {
		t.Fatalf("%s: %d winners, want 1: %v", name, winners, errors.Join(errs...))
	}
}

// electionClients returns clients whose messages are each delayed by 0 to 2 ms.
func electionClients(f *fixture.Fake, count int) (clients []*redlock.Client) {
	for i := range count {
		u := f.User(redlock.Config{})
		for k, link := range u.Links {
			seed := uint64(10*i + k)
			link.Faults().DelayRequests(fakenode.Jitter(seed, 0, 2*time.Millisecond))
			link.Faults().DelayReplies(fakenode.Jitter(seed+1e6, 0, 2*time.Millisecond))
		}
		f.WantErr(u.Do(f.Context(), "warm up", fixture.WorkFor(0)))
		clients = append(clients, u.Client)
	}
	return clients
}
