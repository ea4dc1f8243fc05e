package promquorumlock

import (
	"cmp"
	"slices"
	"sync"

	"github.com/quorumlock/quorumlock/schedule/internal/series"
)

// A watch is a client, scheduler, locker or elector that the Collector reports.
type watch struct {
	series.Source
	subject any                   // the pointer that the application has passed
	counted map[seriesKey]float64 // the part of each counter that counters.count has seen
}

// isOver reports whether the Collector can forget the watch. A closed elector stays, because the
// alert NoLeader needs its series.
func (w watch) isOver() bool { return w.ClientClosed() || (w.Election == "" && w.Ended()) }

// replaces reports whether old is a closed elector of the same election as w.
func (w watch) replaces(old watch) bool {
	sameElection := w.Election != "" && w.Election == old.Election && w.Quorum == old.Quorum
	return sameElection && old.Ended()
}

// A watchList holds the watches of a Collector.
type watchList struct {
	mu    sync.Mutex // guards the fields below
	all   []watch    // oldest first
	first string     // the quorum that was watched first
}

// add adds a watch, unless its subject is watched already.
func (l *watchList) add(w watch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if slices.ContainsFunc(l.all, func(old watch) bool { return old.subject == w.subject }) {
		return
	}
	l.first = cmp.Or(l.first, w.Quorum)
	l.all = slices.DeleteFunc(l.all, func(old watch) bool { return old.isOver() || w.replaces(old) })
	l.all = append(l.all, w)
}

// current returns the watches that are not over, and forgets the others.
//
// The alerts NoLeader, LeaderIdle and NobodySchedules select the series without quorumLabel, so one
// quorum must be unlabeled. It is the quorum that was watched first. While all watches of the first
// quorum are over, it is the quorum of the oldest watch.
func (l *watchList) current() (watches []watch, unlabeled string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, watch.isOver)
	unlabeled = l.first
	isOfFirst := func(w watch) bool { return w.Quorum == l.first }
	if len(l.all) > 0 && !slices.ContainsFunc(l.all, isOfFirst) {
		unlabeled = l.all[0].Quorum
	}
	return slices.Clone(l.all), unlabeled
}
