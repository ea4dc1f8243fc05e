package worker

import (
	"cmp"
	"errors"
	"slices"
	"time"
)

// A share is the number of clients and callers that one worker runs.
type share struct{ clients, callers int }

// distribute assigns clients to processes and callers to clients, both round-robin. clients must be
// at least 1. If there are fewer clients than processes, the last processes get none.
func distribute(callers, clients, processes int) []share {
	all := make([]share, processes)
	for i := range clients {
		all[i%processes].clients++
	}
	for i := range callers {
		all[i%clients%processes].callers++
	}
	return all
}

// A Hold is one period in which one caller held the lock. Times come from monotonic.Now.
type Hold struct {
	Process, Caller int
	Acquired        int64 // after Lock returned
	Released        int64 // before Unlock was called
}

// A holdTracker decides which caller may ask for the lock again: one that has a successor.
type holdTracker struct {
	latest  Hold // by Acquired
	started bool
}

// add records a hold and returns the hold that now has a successor, if any. Workers report their
// holds in any order, so the timestamps decide which came first.
func (t *holdTracker) add(h Hold) (superseded Hold, ok bool) {
	if !t.started {
		t.latest, t.started = h, true
		return Hold{}, false
	}
	if h.Acquired < t.latest.Acquired {
		return h, true
	}
	superseded, t.latest = t.latest, h
	return superseded, true
}

// A Log is the result of one workload.
type Log struct {
	Holds      []Hold
	Failed     int64
	FirstError string
}

// Err returns the first failure, or nil.
func (l *Log) Err() error {
	if l.FirstError == "" {
		return nil
	}
	return errors.New(l.FirstError)
}

// Gaps returns the time from each holder's Unlock call to the next holder's return from Lock, for
// the hand-offs that were complete at until. overlaps counts the cases in which the next holder had
// the lock before that Unlock call, so that two held it at once.
func (l *Log) Gaps(until int64) (gaps []time.Duration, overlaps int) {
	sorted := slices.SortedFunc(slices.Values(l.Holds),
		func(a, b Hold) int { return cmp.Compare(a.Acquired, b.Acquired) })
	for i, next := range sorted {
		switch {
		case i == 0 || next.Acquired > until:
		case next.Acquired < sorted[i-1].Released:
			overlaps++
		default:
			gaps = append(gaps, time.Duration(next.Acquired-sorted[i-1].Released))
		}
	}
	return gaps, overlaps
}
