package wrapper

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
)

// gocron never fires a job again once the context of WithContext has ended, and says nothing. A
// program ends that context just before Shutdown. But it may also have passed one that ends early,
// such as that of a framework's start hook.

// maxExitTime is how long a program may take from the end of a job's context to Shutdown or to a
// reload, without a warning. It may drain its requests in between.
const maxExitTime = 3 * time.Minute

// watchContext waits for the end of the context of WithContext, until unwatchContext.
func (j *lockedJob) watchContext() {
	if j.Context == nil || j.Local {
		return
	}
	j.unwatchContext = context.AfterFunc(j.Context, func() {
		j.warnIfContextEnded()
		j.removeIfFinished()
	})
}

// warnIfContextEnded warns if the job has ticks left that it cannot run, and if the program still
// seems to rely on them after maxExitTime.
func (j *lockedJob) warnIfContextEnded() {
	if !j.hasTicks() || j.contextErr() == nil || j.isPastItsEnd() {
		return
	}
	release := j.scheduler.table.keepEnded(j)
	time.AfterFunc(maxExitTime, func() {
		release()
		gone := j.removed.Load() && !j.isOneTime() // see removeIfFinished
		isWanted := j.scheduler.isActive() && !gone && !j.dismissed.Load()
		if isWanted && !j.hasSuccessor() {
			j.warn("schedule: the job's context has ended, so this replica no longer runs the job",
				"give gocron.WithContext a context that lasts until Shutdown, and not that of a start"+
					" hook or a request; to stop a job on purpose, call RemoveJob")
		}
	})
}

// isPastItsEnd reports whether the job's stop time has passed, or its last time if it has one.
func (j *lockedJob) isPastItsEnd() bool {
	now := j.localNow()
	if times, ok := j.oneTimes(); ok && !times[len(times)-1].After(now) {
		return true
	}
	return !j.Stop.IsZero() && !j.Stop.After(now)
}

// hasSuccessor reports whether a newer job in a started scheduler has the name or the ID of j.
func (j *lockedJob) hasSuccessor() bool {
	for _, s := range j.scheduler.group.all() { // newest first
		isOther := func(other *lockedJob) bool { return other != nil && other != j }
		if s.isActive() && (isOther(s.table.byKey(j.key())) || isOther(s.table.byID(j.ID))) {
			return true
		}
		if s == j.scheduler {
			break
		}
	}
	return false
}

// keepEnded lets dismiss and Shutdown find a job whose context has ended, until release. The
// scheduler removes such a OneTimeJob at once, so gocron does not report the program's own removal.
func (t *lockedTable) keepEnded(j *lockedJob) (release func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ended[j.ID] = j
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.ended[j.ID] == j {
			delete(t.ended, j.ID)
		}
	}
}

// dismiss records that the program has asked to remove or replace the job with the given ID.
func (t *lockedTable) dismiss(id uuid.UUID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range []*lockedJob{t.jobs[id], t.ended[id]} {
		if j != nil {
			j.dismissed.Store(true)
		}
	}
}

// dismissByTags is like dismiss, for the jobs that have any of the tags.
func (t *lockedTable) dismissByTags(tags []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isGiven := func(tag string) bool { return slices.Contains(tags, tag) }
	for _, jobs := range []map[uuid.UUID]*lockedJob{t.jobs, t.ended} {
		for _, j := range jobs {
			if slices.ContainsFunc(j.bound.Handle.Tags(), isGiven) {
				j.dismissed.Store(true)
			}
		}
	}
}
