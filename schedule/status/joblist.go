package status

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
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

// A jobList is the list of jobs that the nodes store. It is immutable.
type jobList struct {
	jobs []listedJob // most recently announced first
	at   time.Time   // when a majority last answered
}

type listedJob struct {
	name string
	seen time.Time // when a replica last announced it
}

// job returns a listed job without its history.
func (l jobList) job(j listedJob) *job {
	return &job{JobInfo: schedule.JobInfo{Name: j.name}, seen: j.seen, removed: l.isRemoved(j)}
}

func (l jobList) isRemoved(j listedJob) bool { return l.at.Sub(j.seen) > removedAfter }

// readOthers reads the list of jobs, and the histories of the most recently announced jobs that
// this replica does not have.
func (c *cache) readOthers() {
	list, old := c.cachedOthers()
	list, listed := c.readList(list)
	local := make(map[string]bool)
	for _, name := range c.LocalNames() {
		local[name] = true
	}
	var names []string
	for _, j := range list.jobs {
		if len(names) == maxOthers || list.isRemoved(j) {
			break
		}
		if !local[j.name] {
			names = append(names, j.name)
		}
	}
	fresh := c.readHistories(names, old)
	if !listed {
		fresh.at, fresh.failed = old.at, true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.list, c.others = list, fresh
}

func (c *cache) cachedOthers() (jobList, histories) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.list, c.others
}

// readList returns the current list. If no majority answers, it merges the answers it got into the
// old list and reports false.
func (c *cache) readList(old jobList) (list jobList, ok bool) {
	list.at = c.Now()
	if list.at.Sub(old.at).Abs() < time.Duration(len(old.jobs))*listAgePerName {
		return old, true
	}
	seen, errs, err := c.Engine.Jobs().JobNames(context.Background())
	if ok = c.majorityAnswered(errs, err); !ok {
		list.at = old.at
		for _, j := range old.jobs {
			if j.seen.After(seen[j.name]) {
				seen[j.name] = j.seen
			}
		}
	}
	for name, at := range seen {
		if len(name) <= redlock.MaxNameLen { // no Scheduler writes a longer name
			list.jobs = append(list.jobs, listedJob{name, at})
		}
	}
	slices.SortFunc(list.jobs, func(a, b listedJob) int {
		return cmp.Or(b.seen.Compare(a.seen), strings.Compare(a.name, b.name))
	})
	return list, ok
}

// addOthers adds the listed jobs that this replica does not have to a snapshot.
func (c *cache) addOthers(v *snapshot) {
	list, others := c.cachedOthers()
	v.stale = v.stale || others.failed
	if others.at.Before(v.readAt) {
		v.readAt = others.at
	}
	local := make(map[string]bool, len(v.jobs))
	for _, j := range v.jobs {
		local[j.Name] = true
	}
	v.unread.at = list.at
	for _, listed := range list.jobs {
		switch r := others.jobs[listed.name]; {
		case local[listed.name]:
		case r == nil:
			v.unread.jobs = append(v.unread.jobs, listed)
		default:
			j := list.job(listed)
			j.history, j.Schedule = *r, r.Schedule
			j.adoptOwed()
			v.jobs = append(v.jobs, j)
		}
	}
	slices.SortFunc(v.jobs, func(a, b *job) int { return strings.Compare(a.Name, b.Name) })
	v.missed = countMissed(v.jobs)
}

// find returns the named job of a snapshot, or nil. If fresh is set, or if the job is listed but its
// history was not read, find reads the history, blocking for at most shortWait.
func (c *cache) find(ctx context.Context, v *snapshot, name string, fresh bool) *job {
	var j *job
	hasName := func(j listedJob) bool { return j.name == name }
	if i := slices.IndexFunc(v.jobs, func(j *job) bool { return j.Name == name }); i >= 0 {
		if j = v.jobs[i]; !fresh {
			return j
		}
	} else if i := slices.IndexFunc(v.unread.jobs, hasName); i >= 0 {
		j = v.unread.job(v.unread.jobs[i])
	} else {
		return nil
	}
	if v.nodes.HasQuorum() {
		ctx, cancel := context.WithTimeout(ctx, shortWait)
		defer cancel()
		c.readHistory(ctx, name, &j.history)
		j.adoptOwed()
		c.addSlotWait(j)
	}
	if !j.local {
		j.Schedule = j.JobHistory.Schedule
	}
	if !j.read {
		v.stale, v.readAt = true, time.Time{}
	}
	return j
}
