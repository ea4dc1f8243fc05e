package schedule

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
)

// runningJobs has the start times of the runs in progress by job name, including runs of removed
// jobs.
type runningJobs struct {
	mu   sync.Mutex // guards runs
	runs map[string][]time.Time
}

func (r *runningJobs) add(job string, began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.runs == nil {
		r.runs = make(map[string][]time.Time)
	}
	r.runs[job] = append(r.runs[job], began)
}

func (r *runningJobs) remove(job string, began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := slices.Index(r.runs[job], began)
	if r.runs[job] = slices.Delete(r.runs[job], i, i+1); len(r.runs[job]) == 0 {
		delete(r.runs, job)
	}
}

// longest returns how long the oldest run of a job has been in progress, if there is one.
func (r *runningJobs) longest(job string) (time.Duration, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if runs := r.runs[job]; len(runs) > 0 {
		return time.Since(runs[0]), true
	}
	return 0, false
}

// names lists the jobs for an error message, and shortens a long list.
func (r *runningJobs) names() string {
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
