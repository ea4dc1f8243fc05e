package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

const (
	// restartRetry is a client's pause between two attempts.
	restartRetry = 10 * time.Millisecond
	// restartLimit is how long after a restart a client may be without a lock.
	restartLimit = 2 * time.Minute
)

var restartColumns = []report.Column{
	{Name: "library", Text: true}, {Name: "restarts"},
	{Name: "pause", Help: "from the start of the new server until a lock is granted, as the" +
		" median of the restarts. It does not include the downtime."},
	{Name: "shortest"}, {Name: "longest"},
}

// restarts is the suite "restart".
func restarts(ctx context.Context, r *run) (t report.Table, err error) {
	rounds, downtime := cmp.Or(r.rounds, 5), cmp.Or(r.duration, time.Second)
	t = report.Table{
		Title: "The pause after a restart of the only node", Columns: restartColumns,
		Method: fmt.Sprintf("The server has no persistence. It stops, and starts again after %v."+
			" Meanwhile one client of each library tries to lock new names, with a pause of %v after"+
			" each attempt. Libraries and go-redis have default options.", downtime, restartRetry),
	}
	node, libs := r.nodes[0], []peers.Library{r.libraries[0], peers.OwnClient(), r.libraries[1]}
	clients := make([]peers.Client, len(libs))
	for i, lib := range libs {
		if clients[i], err = lib.Open(ctx, []string{node.Addr()}, nil); err != nil {
			return t, err
		}
		defer func() { err = errors.Join(err, clients[i].Close()) }()
		if err := peers.WarmUp(ctx, clients[i], lib.Key("warm up")); err != nil {
			return t, err
		}
	}
	var byRound [][]time.Duration
	for round := range rounds {
		pauses, err := restartOnce(ctx, node, downtime, clients)
		if err != nil {
			return t, err
		}
		byRound = append(byRound, pauses)
		r.progress("restart %d", round+1)
	}
	for i, lib := range libs {
		pause := func(round []time.Duration) time.Duration { return round[i] }
		s := stats.Summarize(stats.Column(byRound, pause))
		t.Add(lib.Name, fmt.Sprint(rounds), inSeconds(s.Median), inSeconds(s.Min), inSeconds(s.Max))
	}
	return t, nil
}

func inSeconds(d time.Duration) string { return fixed(d.Seconds(), 2) + " s" }

// restartOnce restarts the node, and returns the pause of each client.
func restartOnce(
	ctx context.Context, node *redisproc.Node, downtime time.Duration, clients []peers.Client,
) ([]time.Duration, error) {
	if err := node.Stop(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, downtime+restartLimit)
	defer cancel()
	grantedAt, errs := make([]time.Time, len(clients)), make([]error, len(clients))
	var callers sync.WaitGroup
	for i, client := range clients {
		callers.Go(func() { grantedAt[i], errs[i] = firstGrant(ctx, client) })
	}
	sleep.For(ctx, downtime)
	startedAt := time.Now()
	const empty = true
	err := node.Restart(empty)
	if err != nil {
		cancel()
	}
	callers.Wait()
	pauses := stats.Column(grantedAt, func(at time.Time) time.Duration { return at.Sub(startedAt) })
	return pauses, cmp.Or(err, errors.Join(errs...))
}

// firstGrant tries new names until it gets a lock, and returns when that was.
func firstGrant(ctx context.Context, client peers.Client) (time.Time, error) {
	for {
		lock, err := client.TryLock(ctx, rand.Text())
		if err == nil {
			grantedAt := time.Now()
			_ = peers.Release(ctx, lock) // the name is never used again
			return grantedAt, nil
		}
		if ctx.Err() != nil {
			return time.Time{}, fmt.Errorf("no lock after the restart: %w", err)
		}
		sleep.For(ctx, restartRetry)
	}
}
