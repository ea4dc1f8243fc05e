package inspect

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// The nodes list a job for a week after a replica last announced it. A listed job that this replica
// does not have is either on another replica or was removed, and there can be tens of thousands.
// Only the page shows such jobs, and it reads a bounded number of their histories.

const (
	// removedAfter is how long a job can go unannounced before it counts as removed. Replicas
	// announce their jobs at least every 90 minutes.
	removedAfter = 2 * time.Hour
	// maxOthers limits how many histories of such jobs are read.
	maxOthers = 64
	// listAgePerName is how long the list is reused for each name in it: 50 s for 50,000 names.
	listAgePerName = time.Millisecond
)

// A JobList is the list of jobs that the nodes store. It is immutable.
type JobList struct {
	Jobs []ListedJob // most recently announced first
	At   time.Time   // when a majority last answered
}

// A ListedJob is an entry of a JobList.
type ListedJob struct {
	Name string
	Seen time.Time // when a replica last announced it
}

// IsRemoved reports whether no replica has announced a job recently.
func (l JobList) IsRemoved(j ListedJob) bool { return l.At.Sub(j.Seen) > removedAfter }

// readOthers reads the list of jobs, and the histories of the most recently announced jobs that
// this replica does not have.
func (c *Cache) readOthers() {
	list, old := c.Others()
	list, listed := c.readList(list)
	local := make(map[string]bool)
	for _, name := range c.replica.LocalNames() {
		local[name] = true
	}
	var names []string
	for _, j := range list.Jobs {
		if len(names) == maxOthers || list.IsRemoved(j) {
			break
		}
		if !local[j.Name] {
			names = append(names, j.Name)
		}
	}
	fresh := c.readHistories(names, old)
	if !listed {
		fresh.At = old.At
		fresh.Failed = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list = list
	c.others = fresh
}

// Others returns the cached list of jobs, and the histories of some that this replica lacks.
func (c *Cache) Others() (JobList, Histories) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.list, c.others
}

// readList returns the current list. If no majority answers, it merges the answers it got into the
// old list and reports false.
func (c *Cache) readList(old JobList) (list JobList, ok bool) {
	list.At = c.replica.Now()
	if list.At.Sub(old.At).Abs() < time.Duration(len(old.Jobs))*listAgePerName {
		return old, true
	}
	seen, errs, err := c.store.JobNames(context.Background())
	if ok = c.majorityAnswered(errs, err); !ok {
		list.At = old.At
		for _, j := range old.Jobs {
			if j.Seen.After(seen[j.Name]) {
				seen[j.Name] = j.Seen
			}
		}
	}
	for name, at := range seen {
		if len(name) <= redlock.MaxNameLen { // no Scheduler writes a longer name
			list.Jobs = append(list.Jobs, ListedJob{name, at})
		}
	}
	slices.SortFunc(list.Jobs, func(a, b ListedJob) int {
		return cmp.Or(b.Seen.Compare(a.Seen), strings.Compare(a.Name, b.Name))
	})
	return list, ok
}
