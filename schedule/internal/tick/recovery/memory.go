package recovery

import (
	"cmp"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// memoryRetention is how long the memory of a removed job is kept at least.
const memoryRetention = 5 * time.Minute

// A memory is what a replica has learned about the ticks of one job name. It outlives the Job.
// Otherwise a service that removes and adds its jobs again would restart the delays before a report
// or a further attempt each time.
type memory struct {
	state        scanState
	local        localClaims
	waited       waitedTicks
	starts       startCounts
	current      atomic.Pointer[Job]       // the newest Job that was passed to Scanner.Add
	scanSoon     atomic.Bool               // scan in the next pass
	attemptWaits atomic.Bool               // a further attempt is waiting for the run lock
	catchUpWaits atomic.Bool               // a catch-up run is waiting
	watchUntil   atomic.Pointer[time.Time] // see Job.Watch

	used time.Time // when a Job last had this memory; guarded by memories.mu
}

// memories holds the memories of a Scanner's current and recently removed jobs.
type memories struct {
	mu     sync.Mutex // guards the fields below
	byName map[string]*memory
	swept  time.Time
}

// get returns the memory of a job name, and reports whether an earlier Job has had it.
func (m *memories) get(name string) (_ *memory, known bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byName == nil {
		m.byName = make(map[string]*memory)
	}
	found, known := m.byName[name]
	if !known {
		found = new(memory)
		m.byName[name] = found
	}
	found.used = time.Now()
	return found, known
}

// sweep drops the memories that no current job has used for at least memoryRetention.
func (m *memories) sweep(current []*Job, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isEmpty := len(m.byName) == 0 && len(current) == 0
	if isEmpty || now.Sub(m.swept) < memoryRetention {
		return
	}
	for _, j := range current {
		m.byName[j.name+j.MemoryKey] = j.memory
		j.used = now
	}
	maps.DeleteFunc(m.byName, func(_ string, old *memory) bool { return old.used.Before(m.swept) })
	m.swept = now
}

// Adopt prepares a new Job for scans, and returns it. The Job continues where a removed Job of the
// same name has stopped.
func (s *Scanner) Adopt(j *Job) *Job {
	c := j.Claimer // late runs must follow the same options as on-time claims
	j.name = c.Job
	j.access = &s.config.Access
	j.rank = c.Rank
	j.controls = c.Controls
	j.policy = policy{catchUp: j.CatchUp, attempts: c.MaxAttempts, allowOverlap: c.AllowOverlap,
		waitForRun: c.WaitForRun, oneTime: j.Spec.IsOneTime()}
	j.Scanner = s
	j.leftToWatchers = !j.rank.Watches()
	j.memory, j.reloaded = s.memories.get(j.name + j.MemoryKey)
	// If the new Job has the same schedule as the old Job, keep the time at which this replica
	// first got that schedule. Suppose that a replica adds the job at 00:50, while the nodes are
	// down, and removes and adds it again at 01:10. Passes start only once the nodes answer, so no
	// pass has stored the time 00:50 in the memory. Without firstAdded, scans would check only the
	// ticks after 01:10, and 01:00 would not be reported.
	if old := j.current.Load(); old != nil && old.Spec.Description() == j.Spec.Description() {
		j.firstAdded = cmp.Or(old.firstAdded, old.Added)
	}
	if j.Row != nil {
		j.adoptRow(j.current.Load())
	}
	return j
}

// LeftToWatchers reports whether other replicas were the job's watchers when this replica got the
// job. If so, those watchers announce the job, and check its ticks from before that time.
func (j *Job) LeftToWatchers() bool { return j.leftToWatchers }

// Reloaded reports whether the Job follows a removed Job of the same name. A scan may then be due.
func (j *Job) Reloaded() bool { return j.reloaded }

// resume prepares the job's scan state for this Job. The state may come from an earlier Job of the
// same name. The Job's first pass calls resume.
//
// A new Job can bring the next scan forward, but never postpones it. Otherwise a service that
// removes and adds its jobs every few seconds would never get a scan.
func (j *Job) resume(now time.Time) {
	s := &j.state
	s.closedBeforeEdit = clock.Later(s.closedBeforeEdit, s.closedUntil)
	if schedule := j.Ticks.Recorder.Description(); schedule != s.schedule {
		s.schedule = schedule
		s.added = cmp.Or(j.firstAdded, j.Added)
		s.defined = cmp.Or(j.Defined, s.added)
		s.closedUntil = time.Time{}
		s.skim = skimState{from: j.Scanner.config.Clock.At(s.added)}
		s.skimmed = span{}
	}
	s.skim.allowed = j.leftToWatchers && len(s.open) == 0
	s.times = nil
	s.finishedAt = time.Time{}
	s.inheritedUntil = -1
	if first := now.Add(j.firstScanDelay()); s.nextScan.IsZero() || first.Before(s.nextScan) {
		s.nextScan = first
	}
	j.resumed = true
}
