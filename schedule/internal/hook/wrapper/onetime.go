package wrapper

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// gocron keeps a OneTimeJob for ever. This file removes one when it has nothing left to do.

func (j *lockedJob) finishedError() error {
	return jobError(j.Name, validate.Errorf("the one-time job has already run"))
}

// enter keeps the job from being removed until leave. It returns false if the job has finished.
func (j *lockedJob) enter() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.finished {
		return false
	}
	j.users++
	return true
}

func (j *lockedJob) isInUse() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.users > 0
}

func (j *lockedJob) leave() {
	j.mu.Lock()
	j.users--
	j.mu.Unlock()
	j.dropOrphanedRequests()
	j.removeIfFinished()
}

// retire records that no report of the job's ticks is to come.
func (j *lockedJob) retire() {
	j.mu.Lock()
	j.retired = true
	j.mu.Unlock()
	j.removeIfFinished()
}

func (j *lockedJob) isFinished() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.finished
}

// removeIfFinished removes a OneTimeJob that has nothing left to do, or can no longer run.
func (j *lockedJob) removeIfFinished() {
	if !j.isOneTime() {
		return
	}
	obstacle := j.contextErr()
	if j.scheduler.table.isShutDown() {
		obstacle = runs.ErrShutDown
	}
	if !j.finish(obstacle) {
		return
	}
	if j.isImmediate() && !j.requests.isEmpty() {
		j.logNotStarted(byStart, obstacle)
	}
	if obstacle != nil && !j.isImmediate() && j.isPastItsEnd() { // otherwise see keepEnded
		j.warnIfDropped(obstacle)
	}
	go j.scheduler.removeFinished(j) // gocron does not answer while it waits for this run to stop
}

// warnIfDropped logs a OneTimeJob that this replica gives up before gocron has fired it. It leaves
// out a job from before Start whose time is still ahead, because the next process adds that too.
func (j *lockedJob) warnIfDropped(reason error) {
	at := j.unfiredTime()
	comesBack := !j.afterStart && at.After(j.now())
	if !at.IsZero() && !comesBack && !j.warnedOfDrop.Swap(true) {
		j.log.Dropped(j.Name, at, reason)
	}
}

// unfiredTime returns the first time of a OneTimeJob that the program still wants, and for which
// gocron has not called Lock. It returns zero if there is none.
func (j *lockedJob) unfiredTime() time.Time {
	times, ok := j.oneTimes()
	i := slices.IndexFunc(times, j.ticks.last().Before)
	if !ok || i < 0 || j.dismissed.Load() {
		return time.Time{}
	}
	if isStopped := !j.Stop.IsZero() && !times[i].Before(j.Stop); isStopped {
		return time.Time{}
	}
	return times[i]
}

// finish marks a OneTimeJob as finished if it is idle, and reports whether this call has done so.
// obstacle, if not nil, says why the job can no longer run.
func (j *lockedJob) finish(obstacle error) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.finished || j.users > 0 {
		return false
	}
	times, _ := j.oneTimes()
	ticksDone := true
	if len(times) > 0 {
		ticksDone = j.retired && !j.ticks.last().Before(times[len(times)-1])
	}
	idle := ticksDone && j.requests.isEmpty()
	j.finished = obstacle != nil || idle
	return j.finished
}

// leftOutByStart is called for a job that gocron's Start has removed, because it has no tick left.
// Another replica may have run the ticks of a OneTimeJob meanwhile, so the scans decide on a report.
func (j *lockedJob) leftOutByStart() {
	if j.runsAtStart() && j.requests.isUnused() {
		j.logNotStarted(byStart, errNoTicks)
	}
	times, ok := j.oneTimes()
	if !ok {
		return
	}
	if !j.Stop.IsZero() {
		end, _ := slices.BinarySearchFunc(times, j.Stop, time.Time.Compare)
		times = times[:end]
	}
	if i := slices.IndexFunc(times, j.ticks.lastSettled().Before); i >= 0 {
		bound := j.bound.WithTimes(times)
		j.scheduler.table.keepScanning(bound)
		j.claims.Track(bound, gocronx.RunTimes{Due: times[i], All: times[i:]})
	}
}
