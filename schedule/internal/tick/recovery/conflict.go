package recovery

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// Replicas with different schedules for a job keep replacing each other's stored schedule. Once
// that has lasted longer than a deploy takes, the nodes record a conflict (conflict.lua), and say
// so in their replies to every announcement of the job. Noticing a conflict thus costs no message.

const (
	// conflictMemory is how long a job counts as in conflict after the nodes last replied with a
	// conflict. It is longer than two refresh intervals.
	conflictMemory = 100 * time.Second
	// conflictLogInterval is the time between two warnings, because a conflict can last for days.
	conflictLogInterval = 10 * time.Minute
	// maxLoggedConflicts is how many jobs are logged each time.
	maxLoggedConflicts = 3
)

// announcements is what a replica knows from its announcements of one job.
type announcements struct {
	mu         sync.Mutex // guards the fields below
	first      time.Time  // when the first one was sent
	conflictAt time.Time  // when a majority of the nodes last replied with a conflict
}

// age returns the time since its first call.
func (a *announcements) age() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.first.IsZero() {
		a.first = time.Now()
	}
	return time.Since(a.first)
}

func (a *announcements) noteConflict() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conflictAt = time.Now()
}

func (a *announcements) inConflict(now time.Time) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return now.Sub(a.conflictAt) < conflictMemory
}

// A conflictLog logs the jobs whose schedules differ between replicas. It needs no lock, because
// only the goroutine that calls Scanner.Run or Scanner.Pass uses it.
type conflictLog struct {
	store  *jobstore.Store
	logger *slog.Logger

	nextCheck, nextWarning time.Time
	warned                 bool // a warning was logged, and its end was not
}

// check logs a warning for jobs that are in conflict, at most once in conflictLogInterval. It also
// logs when the last conflict has ended. It reads the details from the nodes, which blocks for at
// most NodeTimeout for each logged job.
func (l *conflictLog) check(ctx context.Context, jobs []*Job) {
	now := time.Now()
	if now.Before(l.nextCheck) {
		return
	}
	l.nextCheck = now.Add(MaxPassInterval)
	var names []string
	for _, j := range jobs {
		if j.announced.inConflict(now) {
			names = append(names, j.name)
		}
	}
	if len(names) == 0 && l.warned {
		l.warned = false
		l.logger.Info("schedule: replicas no longer report different schedules")
	}
	if now.Before(l.nextWarning) {
		return
	}
	slices.Sort(names)
	for _, name := range names[:min(len(names), maxLoggedConflicts)] {
		// After a failed read there is no conflict, and the next check reads again.
		if h, _, _ := l.store.ReadTicks(ctx, name, 1); h.Conflict.InForce() {
			l.warn(name, h.Conflict, len(names))
			l.warned = true
			l.nextWarning = now.Add(conflictLogInterval)
		}
	}
}

func (l *conflictLog) warn(job string, c jobscript.ScheduleConflict, jobs int) {
	replica := func(side jobscript.ConflictSide) string {
		return cmp.Or(safetext.Text(side.Replica), "unknown")
	}
	a, b := c.Sides[0], c.Sides[1]
	l.logger.Warn("schedule: replicas have different schedules for a job, and each runs its own"+
		" ticks",
		"job", safetext.Text(job), "schedule", safetext.Text(a.Schedule), "replica", replica(a),
		"other_schedule", safetext.Text(b.Schedule), "other_replica", replica(b), "jobs", jobs,
		"advice", "give all replicas the same schedule: finish the deploy, or stop computing it at"+
			" each start, as from a random number or time.Now")
}
