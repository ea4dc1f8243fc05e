package runs

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/ticklog"
)

// Running has the runs in progress by job name, including runs of removed jobs.
type Running struct {
	mu   sync.Mutex // guards runs
	runs map[string][]*runEntry
}

type runEntry struct {
	began time.Time
	grant *claim.Grant
	lock  *redlock.Lock // the run lock, if the run has started in a slot
}

func (r *Running) add(job string, g *claim.Grant) *runEntry {
	entry := &runEntry{began: time.Now(), grant: g}
	if g.Slot != nil {
		entry.lock = g.Lock
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.runs == nil {
		r.runs = make(map[string][]*runEntry)
	}
	r.runs[job] = append(r.runs[job], entry)
	return entry
}

func (r *Running) remove(job string, entry *runEntry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.runs[job], entry)
	r.runs[job] = slices.Delete(r.runs[job], i, i+1)
	if len(r.runs[job]) == 0 {
		delete(r.runs, job)
	}
}

// Has reports whether a run of the job is in progress.
func (r *Running) Has(job string) bool { return r.Oldest(job) != nil }

// Oldest returns the Grant of the job's oldest run in progress, or nil.
func (r *Running) Oldest(job string) *claim.Grant {
	r.mu.Lock()
	defer r.mu.Unlock()
	if runs := r.runs[job]; len(runs) > 0 {
		return runs[0].grant
	}
	return nil
}

// Longest returns how long the oldest run of a job has been in progress, if there is one.
func (r *Running) Longest(job string) (time.Duration, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if runs := r.runs[job]; len(runs) > 0 {
		return time.Since(runs[0].began), true
	}
	return 0, false
}

// HeldLock returns the run lock of the job's newest run, or nil unless that run has started in a
// slot and still holds the lock.
func (r *Running) HeldLock(job string) (lock *redlock.Lock) {
	r.mu.Lock()
	if runs := r.runs[job]; len(runs) > 0 {
		lock = runs[len(runs)-1].lock
	}
	r.mu.Unlock()
	if lock == nil || lock.Remaining() <= 0 {
		return nil
	}
	return lock
}

// Names lists the jobs for an error message, and shortens a long list.
func (r *Running) Names() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var names []string
	for _, job := range slices.Sorted(maps.Keys(r.runs)) {
		if len(names) == ticklog.MaxNames {
			names = append(names, fmt.Sprintf("and %d more", len(r.runs)-ticklog.MaxNames))
			break
		}
		names = append(names, safetext.Quoted(job))
	}
	return strings.Join(names, ", ")
}
