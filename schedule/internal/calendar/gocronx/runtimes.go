package gocronx

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// gocron does not tell a locker which scheduled time a run is for. It only offers the list of the
// job's next run times. The first entry is usually the right one, but stale entries stay in the
// list after a run that a limit skipped, and when the wall clock and the timers disagree. The
// newest entry that is due is always right.

// EarlySlack is how long before its scheduled time a timer may fire.
const EarlySlack = 30 * time.Millisecond

// MaxTimes limits how many entries FindDue reads. A process that was paused for more ticks than
// this is too late for all of them.
const MaxTimes = 1 << 14

// Never means "no more scheduled times". gocron's own way to say so, the zero time, can make it
// remove the job: at Start, or when it is late, which also cancels the last tick's context.
var Never = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)

// RunTimes is a list of a job's scheduled times, split at the current time.
type RunTimes struct {
	Due  time.Time // the newest time that is due; zero: none
	Next time.Time // the first time that is not due yet; zero: none

	All []time.Time // the entries that were read
}

// Empty reports whether the list has no entries.
func (runTimes RunTimes) Empty() bool { return len(runTimes.All) == 0 }

// AfterNext returns the entry that follows Next, or the zero time.
func (runTimes RunTimes) AfterNext() time.Time {
	i := slices.IndexFunc(runTimes.All, runTimes.Next.Before)
	if i < 0 || runTimes.Next.IsZero() {
		return time.Time{}
	}
	return runTimes.All[i]
}

// FindDue reads a job's scheduled times until it reaches one that is not due at now.
func FindDue(nextRuns Lister, now time.Time) (RunTimes, error) {
	for n := 4; ; n *= 4 {
		times, err := nextRuns(n)
		if err != nil {
			return RunTimes{}, err
		}
		runTimes := Split(times, now)
		if !runTimes.Next.IsZero() || len(runTimes.All) < n || n >= MaxTimes {
			return runTimes, nil
		}
	}
}

// Split is FindDue for a list that has already been read. It ignores everything from Never on.
func Split(times []time.Time, now time.Time) RunTimes {
	var runTimes RunTimes
	for i, t := range times {
		if !t.Before(Never) {
			break
		}
		runTimes.All = times[:i+1]
		switch {
		case !t.After(now.Add(EarlySlack)):
			runTimes.Due = clock.Later(runTimes.Due, t)
		case runTimes.Next.IsZero() || t.Before(runTimes.Next):
			runTimes.Next = t
		}
	}
	return runTimes
}

// AwaitDue is like FindDue, but returns as soon as ctx ends. It reads the list on another
// goroutine, because a scheduler that is stopping takes a second to answer.
//
// That goroutine can outlive the scheduler's Shutdown by that second, because NextRuns cannot be
// canceled. Waiting for it would delay Shutdown, and after an Update a Lock that returns late can
// cost the new job its first tick.
func AwaitDue(
	ctx context.Context, nextRuns Lister, now func() time.Time,
) (RunTimes, error) {
	if err := ctx.Err(); err != nil {
		return RunTimes{}, err
	}
	type result struct {
		times RunTimes
		err   error
	}
	got := make(chan result, 1)
	go func() {
		runTimes, err := FindDuePatiently(ctx, nextRuns, now())
		got <- result{times: runTimes, err: err}
	}()
	select {
	case r := <-got:
		return r.times, r.err
	case <-ctx.Done():
		return RunTimes{}, ctx.Err()
	}
}

// maxBusyTries is how often a busy scheduler is asked. Each try takes a second.
const maxBusyTries = 10

// FindDuePatiently is like FindDue, but asks a busy scheduler again. In a burst, all jobs wait for
// its one goroutine, and NextRuns gives up long before their Grace ends.
func FindDuePatiently(ctx context.Context, nextRuns Lister, now time.Time) (RunTimes, error) {
	for try := 1; ; try++ {
		times, err := FindDue(nextRuns, now)
		if !errors.Is(err, gocron.ErrSchedulerBusy) || try == maxBusyTries || ctx.Err() != nil {
			return times, err
		}
	}
}

// A Lister returns the next n scheduled times of a job, like the method NextRuns of a gocron.Job.
type Lister func(n int) ([]time.Time, error)
