package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
)

// An electionSeries is a number of elections on one network. In an election, several clients call
// TryLock for one name at the same moment. Each client has its own connections, which delay every
// message by a random time.
type electionSeries struct {
	maxDelay time.Duration // of one message
	count    int           // elections for each number of contenders
}

// delaySeed makes the random delays repeatable. The machine's own timing still varies.
const delaySeed = 1

// elections is the suite of that name. It fails unless quorumlock always has exactly one winner.
func elections(ctx context.Context, r *run) (report.Table, error) {
	series := electionSeries{maxDelay: 2 * time.Millisecond, count: cmp.Or(r.rounds, 300)}
	t := report.Table{
		Title: "Elections",
		Method: fmt.Sprintf("Several clients each make one attempt to take the same lock at the"+
			" same moment, on %d nodes, %d times. Every message is delayed by 0 to %v.",
			len(r.nodes), series.count, series.maxDelay),
		Columns: []report.Column{
			{Name: "contenders"}, {Name: "library", Text: true}, {Name: "no winner"},
			{Name: "two winners"}, {Name: "p50", Help: "from the start to the winner's answer."},
			{Name: "p99"},
		},
	}
	for _, contenders := range []int{2, 3, 5, 10, 20} {
		tallies, err := series.measure(ctx, r.libraries, r.nodes.Addrs(), contenders)
		if err != nil {
			return t, err
		}
		for i, tally := range tallies {
			t.Add(fmt.Sprint(contenders), r.libraries[i].Name, fmt.Sprint(tally.noWinner),
				fmt.Sprint(tally.severalWinners), millis(stats.Median(tally.timesToWin)),
				millis(stats.Quantile(tally.timesToWin, 0.99)))
		}
		if ours := tallies[0]; ours.noWinner+ours.severalWinners > 0 || ours.err != nil {
			return t, errors.Join(errors.New("quorumlock failed an election"), ours.err)
		}
		r.progress("%d contenders", contenders)
	}
	return t, nil
}

// measure runs the series with one number of contenders, and returns a tally for each library. The
// libraries take turns.
func (s *electionSeries) measure(
	ctx context.Context, libs []peers.Library, addrs []string, contenders int,
) (tallies []electionTally, err error) {
	tallies = make([]electionTally, len(libs))
	clients := make([][]peers.Client, len(libs))
	defer func() {
		for _, c := range slices.Concat(clients...) {
			err = errors.Join(err, c.Close())
		}
	}()
	for i, lib := range libs {
		if clients[i], err = s.openClients(ctx, &lib, addrs, contenders); err != nil {
			return nil, fmt.Errorf("%s: %w", lib.Name, err)
		}
	}
	for n := range s.count {
		for i, lib := range libs {
			tallies[i].runElection(ctx, clients[i],
				lib.Key("election", s.maxDelay, contenders, n))
			sleep.For(ctx, 2*s.maxDelay+5*time.Millisecond) // until the losers' releases arrive
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
		}
	}
	return tallies, nil
}

// openClients opens and warms up the contenders of one library. The caller closes them, even after
// an error.
func (s *electionSeries) openClients(
	ctx context.Context, lib *peers.Library, addrs []string, contenders int,
) (clients []peers.Client, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for i := range contenders {
		network := delay.New(0, s.maxDelay, delaySeed+uint64(1000*contenders+i))
		c, err := lib.Open(ctx, addrs, network.Dial)
		if err != nil {
			return clients, err
		}
		clients = append(clients, c)
		if err := peers.WarmUp(ctx, c, lib.Key("warm up", i)); err != nil {
			return clients, err
		}
	}
	return clients, nil
}

// An electionTally sums up the elections of one library.
type electionTally struct {
	noWinner       int
	severalWinners int             // two or more held the lock at the same time
	timesToWin     []time.Duration // from the start to the winner's answer
	err            error           // the first Unlock error
}

// An attempt is the result of one contender's TryLock.
type attempt struct {
	lock peers.Lock
	err  error
	took time.Duration
}

// runElection runs and counts one election. The winner keeps the lock until every contender has its
// answer, so a second winner would be a second holder.
func (t *electionTally) runElection(ctx context.Context, contenders []peers.Client, name string) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	attempts := make([]attempt, len(contenders))
	start := make(chan struct{})
	var startedAt time.Time // written before start is closed
	var ready, done sync.WaitGroup
	for i, c := range contenders {
		ready.Add(1)
		done.Go(func() {
			ready.Done()
			<-start
			a := &attempts[i]
			a.lock, a.err = c.TryLock(ctx, name)
			a.took = time.Since(startedAt)
		})
	}
	ready.Wait()
	startedAt = time.Now()
	close(start)
	done.Wait()
	t.count(attempts)
	for _, a := range attempts {
		if a.err == nil {
			if err := peers.Release(ctx, a.lock); err != nil && t.err == nil {
				t.err = err
			}
		}
	}
}

func (t *electionTally) count(attempts []attempt) {
	winners := 0
	for _, a := range attempts {
		if a.err == nil {
			winners++
			t.timesToWin = append(t.timesToWin, a.took)
		}
	}
	switch {
	case winners == 0:
		t.noWinner++
	case winners > 1:
		t.severalWinners++
	}
}
