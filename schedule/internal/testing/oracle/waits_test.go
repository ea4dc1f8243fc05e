package oracle

import (
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// This file says how long a tick can have waited: for a slot, for a run, or for other replicas.

// isFull reports whether the runs and waiting calls of a process had reached the scheduler's limit.
func (a *audit) isFull(p *process, at time.Duration) bool {
	return a.Limit > 0 && int(a.Limit) <= a.countRuns(p, at)+a.countDraining(p, at)
}

// countRuns returns how many slots of a process had a run, its claim, or a call that waits for one.
func (a *audit) countRuns(p *process, at time.Duration) (n int) {
	for _, r := range a.got.runs {
		holdsSlot := period{r.start - promptly, r.end + claimTime}.has(at)
		if r.version.process != p {
			holdsSlot = r.locked().has(at) && a.mayWaitFor(p, r, at)
		}
		if holdsSlot {
			n++
		}
		if r.version.process == p && a.awaitsOwnRun(r, at) {
			n++
		}
	}
	for _, s := range a.got.skips {
		if s.process == p && (period{s.at - promptly, s.at + claimTime}).has(at) {
			n++
		}
	}
	return n
}

// awaitsOwnRun reports whether a run was waiting, in its own slot, for another run of its job. A run
// at the start waits for a tick that has overtaken it in gocron's queue. The tick of a one-time job
// waits for a manual run.
func (a *audit) awaitsOwnRun(r run, at time.Duration) bool {
	isManual := r.started.Tick.Manual
	mayWait := r.version.AtStart
	if !isManual {
		mayWait = r.version.Kind == oneTime && !a.at(at).Before(r.started.Tick.At)
	}
	if !mayWait || at >= r.start-promptly {
		return false
	}
	return slices.ContainsFunc(a.got.runs, func(earlier run) bool {
		return earlier.version == r.version && earlier.started.Tick.Manual != isManual &&
			earlier.locked().has(at) && earlier.locked().has(r.start)
	})
}

// mayWaitFor reports whether a process can have a call that waits for the manual run of another
// process. Such a call holds a slot of the limit. The calls of other jobs are skipped instead.
func (a *audit) mayWaitFor(p *process, r run, at time.Duration) bool {
	j := r.version.job
	takesTurns := j.isOneTime() || (j.AtStart && j.Runs > 0)
	hasJob := func(v *version) bool { return v.process == p && v.Name == j.Name && v.isUp(at, at) }
	return takesTurns && r.started.Tick.Manual && slices.ContainsFunc(a.fleet, func(x *replica) bool {
		return slices.ContainsFunc(x.versions, hasJob)
	})
}

// countDraining returns how many slots of a process can have had a call that lets other replicas go
// first. That delay begins when the call leaves the queue.
func (a *audit) countDraining(p *process, at time.Duration) (n int) {
	for _, r := range a.fleet {
		for _, v := range r.versions {
			isDraining := func(due time.Duration) bool {
				start := due
				for a.countRuns(p, start) >= int(a.Limit) {
					start += time.Second
				}
				return period{due, start + drainDelay}.has(at) && v.isUp(due, at)
			}
			if v.process == p && a.drainsLong(v) && slices.ContainsFunc(v.times, isDraining) {
				n++
			}
		}
	}
	return n
}

// drainsLong reports whether a version lets other replicas go first for drainDelay. Those may have
// a job from before Start in their queues. Any other one-time job still starts promptly.
func (a *audit) drainsLong(v *version) bool {
	return v.Signature == requestContext && a.LimitMode == gocron.LimitModeWait &&
		v.wanted.start <= v.process.uptimes[0].start
}

// isQueued reports whether a call of a process can have waited for a slot at the given time.
func (a *audit) isQueued(p *process, at time.Duration) bool {
	return a.LimitMode == gocron.LimitModeWait && a.isFull(p, at)
}

// queueEnd returns until when a timer's call can have waited in the queue of a limit.
func (a *audit) queueEnd(t timer) time.Duration {
	end := t.due
	for a.isQueued(t.process, end) {
		end += time.Second
	}
	return end
}

// runsEnd returns until when a tick that is claimed from the given time on waits for other runs.
func (a *audit) runsEnd(k *tick, end time.Duration) time.Duration {
	for _, r := range a.runs {
		isOwn := r.started.Tick.At.Equal(a.at(k.at))
		if a.waitsForRun(a.job) && !isOwn && r.locked().meets(period{end, end + promptly}) {
			end = r.locked().end
		}
	}
	return end
}

// callEnd returns when a timer's call had nothing left to wait for.
func (a *audit) callEnd(k *tick, t timer) time.Duration {
	end := a.runsEnd(k, a.queueEnd(t))
	if a.drainsLong(t.version) {
		return a.runsEnd(k, end+drainDelay)
	}
	return end
}

// waitEnd returns when the tick had nothing left to wait for on any replica.
func (a *audit) waitEnd(k *tick) time.Duration {
	end := k.due()
	for _, t := range k.timers {
		end = max(end, a.callEnd(k, t))
	}
	return end
}

// holdsUp reports whether a run, a limit or a pause can have delayed a late start in a period.
func (a *audit) holdsUp(k *tick, p *process, when period) bool {
	for at := when.start; at <= when.end; at += time.Second {
		if a.isFull(p, at) {
			return true
		}
	}
	// The claim for another job takes a slot even if another process gets that run.
	isClaimed := func(r run) bool { return r.version.Name != a.job.Name && when.has(r.start) }
	isDropped := a.isCrowded(gocron.LimitModeReschedule) && slices.ContainsFunc(a.got.runs, isClaimed)
	// The repeat of an older tick goes first, also while it waits for the interrupted run's result.
	// A pause that begins during that wait puts the repeat off.
	isPutOff := a.gave(pause, period{when.end, when.end + scanInterval})
	awaitsRepeat := slices.ContainsFunc(a.runs, func(r run) bool {
		repeatsOlder := r.started.Tick.Attempt > 1 && r.started.Tick.At.Before(a.at(k.at))
		startsSoon := period{r.start - scanInterval, r.start}.meets(when)
		return repeatsOlder && (startsSoon || (isPutOff && r.start > when.end))
	})
	return isDropped || awaitsRepeat || a.gave(pause, when) || a.hasOtherRun(k, when)
}
