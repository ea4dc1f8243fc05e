package gocronx

import (
	"context"
	"time"
)

// gocron does not tell a locker which instant a run is for. It only shows a list of the job's next
// instants. The first one is usually right, but not always: old entries stay in the list when a run
// was skipped, when the wall clock and the timers differ, and after a stop. The newest instant that
// is due is always right.

// EarlySlack is how far before its instant a timer may fire.
const EarlySlack = 30 * time.Millisecond

// MaxTimes bounds how many instants are read. If a process slept for longer than that many, it
// is too late for all of them.
const MaxTimes = 1 << 14

// Never stands for "no more instants". gocron has no way to say that a schedule ends.
var Never = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)

// A RunTimes is what a list of instants says about a moment.
type RunTimes struct {
	Due  time.Time // the newest that is due; zero: none
	Next time.Time // the first after that; zero: none

	All []time.Time // what was read
}

// Empty reports whether there was no instant at all.
func (f RunTimes) Empty() bool { return len(f.All) == 0 }

// FindDue reads as much of a list of next instants as is necessary. nextRuns is the method
// NextRuns of a gocron.Job.
func FindDue(nextRuns Lister, now time.Time) (RunTimes, error) {
	for n := 4; ; n *= 4 {
		times, err := nextRuns(n)
		if err != nil {
			return RunTimes{}, err
		}
		f := Split(times, now)
		if !f.Next.IsZero() || len(f.All) < n || n >= MaxTimes {
			return f, nil
		}
	}
}

// Split is findInstant for a list that was already read. If a job ends, its list goes on with the
// zero time and begins again. So it ignores everything from the first zero time on.
func Split(times []time.Time, now time.Time) RunTimes {
	var f RunTimes
	for i, t := range times {
		if t.IsZero() || !t.Before(Never) {
			break
		}
		f.All = times[:i+1]
		switch {
		case !t.After(now.Add(EarlySlack)):
			if t.After(f.Due) {
				f.Due = t
			}
		case f.Next.IsZero() || t.Before(f.Next):
			f.Next = t
		}
	}
	return f
}

// AwaitDue finds the instant in gocron's list that is due. It reads the list on another
// goroutine, because gocron answers only after a second while it stops, and Lock has to return as
// soon as its context ends.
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
		f, err := FindDue(nextRuns, now())
		got <- result{f, err}
	}()
	select {
	case r := <-got:
		return r.times, r.err
	case <-ctx.Done():
		return RunTimes{}, ctx.Err()
	}
}

// A Lister returns the next n scheduled times of a job, like the method NextRuns of a gocron.Job.
type Lister func(n int) ([]time.Time, error)
