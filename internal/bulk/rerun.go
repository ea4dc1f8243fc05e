package bulk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// Parallel is how many reruns are in progress at once, by default.
const Parallel = 4

const (
	// maxOverlapWait is how long a tick waits for another run of its job to end.
	maxOverlapWait = time.Minute
	// maxRunWait is how long a rerun without a result keeps further jobs waiting.
	maxRunWait = 10 * time.Minute
	// The bounds of the backoff between two reads.
	minPoll, maxPoll = 200 * time.Millisecond, 2 * time.Second
)

// A Tick is a tick of a job, as the operator has seen it.
type Tick struct {
	Job string
	ledger.TickStatus
}

// A Selection is the ticks with one status that were due in a period.
type Selection struct {
	Status   ledger.Status
	From, To time.Time // inclusive
}

// Covers reports whether a scheduled time is in the period.
func (s Selection) Covers(at time.Time) bool { return !at.Before(s.From) && !at.After(s.To) }

// Has reports whether a tick is selected.
func (s Selection) Has(t ledger.TickStatus) bool {
	return t.Status == s.Status && s.Covers(t.At) && IsEligible(t)
}

// IsEligible reports whether a tick is recorded and was scheduled, and neither waits for a
// catch-up run nor was dropped.
func IsEligible(t ledger.TickStatus) bool {
	return (t.Token != 0 || t.Status == ledger.StatusLost) && !t.Manual && !t.Waiting &&
		t.DroppedBy == ""
}

// An Outcome is how the rerun of one tick went. The values appear in the command's JSON output.
type Outcome string

// The outcomes. All but the first come with an error.
const (
	Done       Outcome = "done"
	Taken      Outcome = "taken" // another run has had the tick since the operator saw it
	Failed     Outcome = "failed"
	NotStarted Outcome = "not_started"
	Unknown    Outcome = "unknown"
)

// Rerun reruns each tick at most once. It works on up to parallel jobs at once, and on the ticks of
// a job one by one, oldest first. It calls report for each tick, one call at a time, and returns
// after the last. When ctx ends, it starts no further run, and runs in progress continue.
func Rerun(
	ctx context.Context, c *redlock.Client, ticks []Tick, parallel int,
	report func(Tick, Outcome, error),
) {
	ticks = slices.Clone(ticks)
	slices.SortStableFunc(ticks, func(a, b Tick) int { return a.At.Compare(b.At) })
	jobs, byJob := make(chan string, len(ticks)), make(map[string][]Tick)
	for _, t := range ticks {
		if byJob[t.Job] == nil {
			jobs <- t.Job
		}
		byJob[t.Job] = append(byJob[t.Job], t)
	}
	close(jobs)
	var reporting sync.Mutex
	var workers sync.WaitGroup
	for range min(parallel, len(byJob)) {
		workers.Go(func() {
			for job := range jobs {
				for _, t := range byJob[job] {
					outcome, err := rerun(ctx, c, t)
					reporting.Lock()
					report(t, outcome, err)
					reporting.Unlock()
				}
			}
		})
	}
	workers.Wait()
}

// rerun starts the run of one tick, and waits for its result.
func rerun(ctx context.Context, c *redlock.Client, t Tick) (Outcome, error) {
	if ctx.Err() != nil {
		return NotStarted, errors.New("the reruns were stopped")
	}
	var mayStart bool
	var err error
	poll(ctx, maxOverlapWait, func() bool {
		mayStart, err = bridge.RerunUnchanged(ctx, c, t.Job, t.At, t.Token)
		return !errors.Is(err, schedule.ErrTickOverlap)
	})
	switch {
	case err == nil:
		return awaitResult(ctx, c, t)
	case mayStart:
		return Unknown, err
	case errors.Is(err, schedule.ErrTickTaken) && !errors.Is(err, schedule.ErrTickOverlap):
		return Taken, errors.New("another run has taken the tick")
	}
	return NotStarted, err
}

// awaitResult waits for the end of a rerun that has started.
func awaitResult(ctx context.Context, c *redlock.Client, t Tick) (Outcome, error) {
	outcome, failure := Unknown, errors.New("the run has started, but has no result; see the history")
	poll(ctx, maxRunWait, func() bool {
		run, err := schedule.Why(ctx, c, t.Job, t.At)
		switch {
		case err != nil:
			return errors.Is(err, redlock.ErrClosed)
		case run.Tick.Token == t.Token:
			return false
		case run.Fate == schedule.FateDone:
			outcome, failure = Done, nil
		case run.Fate == schedule.FateFailed:
			outcome, failure = Failed, fmt.Errorf("on %s: %s", run.Replica, run.Err)
		}
		return outcome != Unknown || run.Fate == schedule.FateLost
	})
	return outcome, failure
}

// poll calls done until it returns true, the limit has passed, or ctx ends.
func poll(ctx context.Context, limit time.Duration, done func() bool) {
	giveUp := time.Now().Add(limit)
	for wait := minPoll; !done() && time.Now().Before(giveUp); wait = min(2*wait, maxPoll) {
		select {
		case <-time.After(wait):
		case <-ctx.Done():
			return
		}
	}
}
