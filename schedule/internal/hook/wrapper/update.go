package wrapper

import (
	"reflect"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// gocron's Update can cost two ticks. It cancels a claim in progress, and a call in its queue then
// finds a job with no due time. And when the old job's Lock returns, gocron moves the timer of the
// new job on, past its first tick. The new job fires both ticks itself. That repeats nothing,
// because they are claimed like any other.

// firstTickWait is how long gocron's timer may take to fire the first tick after an Update.
const firstTickWait = 50 * time.Millisecond

// A handover is what a new job must do about the ticks around an Update.
type handover struct {
	fireDue   bool // the old job's tick is undecided, and gocron will make no call for it
	watchNext bool // gocron may skip the new job's first tick
}

// takeOver is called once gocron has replaced old with j, and before j serves a call.
func (j *lockedJob) takeOver(old *lockedJob) (h handover) {
	if !old.hasTicks() || !j.hasTicks() {
		return h
	}
	now := j.now()
	hasQueue := j.scheduler.JobsWaitingInQueue() > 0 || old.keepsSingletonMode()
	for hasQueue && old.requests.withdraw(byRunNow) {
		j.requests.add(byRunNow, now) // gocron passes the queued call to j
	}
	times := old.bound.CachedTimes(now)
	old.ticks.noteDue(times.Due)
	due, settled := old.ticks.newest()
	times.Due = due
	mayBeInLock := !settled || old.isInUse() || now.Sub(due) < time.Second
	h.watchNext = mayBeInLock && !j.scheduler.traits.Queues // there the timer moves before Lock
	isWanted := !settled && old.contextErr() == nil
	if isWanted && j.hasTimesOf(&old.jobPlan) && old.bound.TimeLeft(times, now) > 0 {
		j.ticks.noteDue(due)
		queued := old.ticks.last().Before(due) && j.scheduler.JobsWaitingInQueue() > 0
		h.fireDue = !queued
	}
	return h
}

// hasTimesOf reports whether two jobs have the same ticks.
func (p *jobPlan) hasTimesOf(other *jobPlan) bool {
	bothAligned := p.unaligned == 0 && other.unaligned == 0
	sameSchedule := p.Start.Equal(other.Start) && reflect.DeepEqual(p.Schedule, other.Schedule)
	return p.Name == other.Name && bothAligned && sameSchedule
}

// fireLeftTicks carries out the handover. If gocron refuses a call, the scans report its tick.
func (j *lockedJob) fireLeftTicks(next time.Time) {
	h := j.handover.Swap(nil)
	if h == nil {
		return
	}
	if h.fireDue {
		_ = j.bound.Handle.RunNow()
	}
	if h.watchNext {
		j.watchFirstTick(next)
	}
}

// helpSuccessor is called when gocron moves the job's timer on: after a failed Lock, or after the
// listeners that precede the task. Until then, Update costs the new job its first tick, and so do
// RemoveJob and NewJob with the same ID. The program may still be between the two.
func (j *lockedJob) helpSuccessor() {
	if !j.removed.Load() || j.scheduler.traits.Queues {
		return
	}
	time.AfterFunc(firstTickWait, func() {
		if successor := j.scheduler.table.byID(j.ID); successor != nil {
			<-successor.added
			successor.watchFirstTick(successor.bound.CachedTimes(j.now()).Next)
		}
	})
}

// watchFirstTick fires the tick at the given time, unless gocron does.
func (j *lockedJob) watchFirstTick(next time.Time) {
	if next.IsZero() {
		return
	}
	if alreadyWatched := j.watched.Swap(true); alreadyWatched {
		return
	}
	time.AfterFunc(clock.TimerDelay(next.Sub(j.now())+firstTickWait), func() {
		if j.canRun() && j.ticks.last().Before(next) {
			_ = j.bound.Handle.RunNow()
		}
	})
}
