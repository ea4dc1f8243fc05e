package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/delay"
)

// An electionSeries is a number of elections on one network. In an election, several clients call
// TryLock for one name at the same moment. Each client has its own connections, which delay every
// message by a random time.
type electionSeries struct {
	maxDelay   time.Duration // of one message
	contenders []int
	count      int // elections for each number of contenders
}

// An electionResult is one series with one number of contenders.
type electionResult struct {
	maxDelay   time.Duration
	contenders int
	libraries  []peers.Library
	tallies    []electionTally // by library
}

// delaySeed makes the random delays repeatable. The machine's own timing still varies.
const delaySeed = 1

func (r *results) measureElections(ctx context.Context, c *cluster, progress progressFunc) error {
	for _, series := range r.suite.elections {
		for _, contenders := range series.contenders {
			result, err := series.measure(ctx, peers.WithQuorum(), c.nodes().Addrs(), contenders)
			if err != nil {
				return err
			}
			r.elections = append(r.elections, result)
			progress("elections, delays of 0 to %v: %d contenders", series.maxDelay, contenders)
		}
	}
	return nil
}

// measure runs the series with one number of contenders. The libraries take turns.
func (s *electionSeries) measure(
	ctx context.Context, libs []peers.Library, addrs []string, contenders int,
) (r electionResult, err error) {
	r = electionResult{maxDelay: s.maxDelay, contenders: contenders, libraries: libs,
		tallies: make([]electionTally, len(libs))}
	clients := make([][]peers.Client, len(libs))
	defer func() {
		for _, c := range slices.Concat(clients...) {
			err = errors.Join(err, c.Close())
		}
	}()
	for i, lib := range libs {
		if clients[i], err = s.openClients(ctx, &lib, addrs, contenders); err != nil {
			return r, fmt.Errorf("%s: %w", lib.Name, err)
		}
	}
	for n := range s.count {
		for i, lib := range libs {
			r.tallies[i].runElection(ctx, clients[i],
				lib.Key("election", s.maxDelay, contenders, n))
			sleep.For(ctx, 2*s.maxDelay+5*time.Millisecond) // until the losers' releases arrive
			if ctx.Err() != nil {
				return r, ctx.Err()
			}
		}
	}
	return r, nil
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
	elections      int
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
	t.elections++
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
