package wrapper

import (
	"context"
	"maps"
	"slices"

	"github.com/quorumlock/quorumlock/schedule/internal/hook/locker"
)

// namesakes are the jobs of one name that have ticks. That is one job, unless each has a single time
// of its own, as reminders with the same function do.
type namesakes struct {
	byTime  map[int64]*lockedJob // by locker.Key.At
	decided map[*lockedJob]bool  // a replica has taken their single tick; may be nil
}

// add adds a job, and marks those that share the name. A tick that is being claimed keeps its Grace.
func (n *namesakes) add(j *lockedJob) {
	j.sharesName.Store(len(n.byTime) > 0)
	if len(n.byTime) == 1 {
		for _, first := range n.byTime {
			first.sharesName.CompareAndSwap(false, first.ticks.last().IsZero())
		}
	}
	n.byTime[j.key().At] = j
}

// rivals returns the jobs that cannot keep the name beside a job with the given key.
func (n *namesakes) rivals(key locker.Key) []*lockedJob {
	switch {
	case n == nil:
		return nil
	case key.At == 0 || n.byTime[0] != nil:
		return slices.Collect(maps.Values(n.byTime))
	case n.byTime[key.At] != nil:
		return []*lockedJob{n.byTime[key.At]}
	}
	return nil
}

// addName adds a job whose rivals have no ticks left. It takes the place of those, and of the jobs
// whose single tick is decided, so that a chain of retries does not pile up. t.mu must be held.
func (t *lockedTable) addName(j *lockedJob) {
	if n := t.names[j.Name]; n != nil {
		for _, finished := range slices.AppendSeq(n.rivals(j.key()), maps.Keys(n.decided)) {
			t.deleteName(finished)
			go finished.retire() // its ticks are no longer scanned
		}
	}
	if t.names[j.Name] == nil {
		t.names[j.Name] = &namesakes{byTime: make(map[int64]*lockedJob)}
	}
	t.names[j.Name].add(j)
	delete(t.leftOut, j.key())
}

// deleteName undoes addName. t.mu must be held.
func (t *lockedTable) deleteName(j *lockedJob) {
	if t.find(j.key()) != j {
		return
	}
	n := t.names[j.Name]
	delete(n.byTime, j.key().At)
	delete(n.decided, j)
	if len(n.byTime) == 0 {
		delete(t.names, j.Name)
	}
}

// markDecided records that a replica has taken the single tick of a job.
func (t *lockedTable) markDecided(j *lockedJob) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.find(j.key()) != j {
		return
	}
	n := t.names[j.Name]
	if n.decided == nil {
		n.decided = make(map[*lockedJob]bool)
	}
	n.decided[j] = true
}

// find implements byKey. t.mu must be held.
func (t *lockedTable) find(key locker.Key) *lockedJob {
	if n := t.names[key.Name]; n != nil {
		return n.byTime[key.At]
	}
	return nil
}

// byKey returns the job with the given key, or nil.
func (t *lockedTable) byKey(key locker.Key) *lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.find(key)
}

// rivals is namesakes.rivals for the name of a key.
func (t *lockedTable) rivals(key locker.Key) []*lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.names[key.Name].rivals(key)
}

// ofName returns the jobs whose ticks have the given name.
func (t *lockedTable) ofName(name string) []*lockedJob { return t.rivals(locker.Key{Name: name}) }

// onlyOfName returns the job whose ticks have the given name, or nil unless there is exactly one.
func (t *lockedTable) onlyOfName(name string) *lockedJob {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n := t.names[name]; n != nil && len(n.byTime) == 1 {
		for _, j := range n.byTime {
			return j
		}
	}
	return nil
}

// allNames returns the names of the jobs that have ticks.
func (t *lockedTable) allNames() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.names))
}

// keepScanning keeps a job that gocron has dropped in ValidJobs, until it is retired.
func (t *lockedTable) keepScanning(j locker.Job) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.leftOut[j.Key] = j
}

// ValidJobs implements locker.JobList.
func (t *lockedTable) ValidJobs() (jobs map[locker.Key]locker.Job, alive bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	jobs = make(map[locker.Key]locker.Job, len(t.jobs))
	maps.Copy(jobs, t.leftOut)
	for _, n := range t.names {
		for _, j := range n.byTime {
			jobs[j.bound.Key] = j.forClaims()
		}
	}
	return jobs, !t.closed
}

// HasJob implements locker.JobList.
func (t *lockedTable) HasJob(_ context.Context, name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.names[name] != nil
}

// Retire implements locker.JobList.
func (t *lockedTable) Retire(key locker.Key) {
	t.mu.Lock()
	delete(t.leftOut, key)
	j := t.find(key)
	t.mu.Unlock()
	if j != nil && !j.hasTicksLeft() { // or it has just taken over the name
		j.retire()
	}
}
