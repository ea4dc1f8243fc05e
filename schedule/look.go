package schedule

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// Some time after its Grace every tick should be closed: by the end of its run, by a note that nobody
// runs it, or because it was told. Every replica looks after that. It asks the nodes what they have on
// record of a job, and compares that with the job's own instants. Mostly all ticks are closed, and that
// was all. Otherwise the replica claims the job late, see late.go.
//
// All jobs that are due for a look at one moment are looked at together. If they have many ticks, one
// look is for several.

const (
	// firstLooks is the time within which a replica has looked at all jobs once.
	firstLooks = 5 * time.Second
	// leastLook and mostLook are between two looks at a job without trouble, if it has ticks meanwhile.
	// In between lie at most so many ticks as looks skip, because the nodes keep only the last ones.
	leastLook  = time.Second
	mostLook   = 30 * time.Second
	ticksALook = 8
	// leastAgain and mostAgain are between two looks at a job that has a tick which is not closed.
	leastAgain = 5 * time.Second
	mostAgain  = time.Minute
	// lostAfter is how long a tick must have seemed to be lost until it is told. Until then the note of
	// its end may still come; or the replica that had it finds that its run did not begin, which takes it
	// at most watchEvery.
	lostAfter = watchEvery + leastAgain
	// mostRest is between two looks at a job that has no ticks meanwhile.
	mostRest = time.Hour
	// watchStep and watchEvery are the shortest and the longest time between two looks at all.
	watchStep  = 250 * time.Millisecond
	watchEvery = 10 * time.Second
	// lookedAtOnce is how many jobs are looked at together.
	lookedAtOnce = 64
)

// watch looks after the past ticks of all jobs, until Shutdown.
func (s *Scheduler) watch() {
	for s.claims.Err() == nil {
		select {
		case <-time.After(s.lookAround()):
		case <-s.wake:
		case <-s.claims.Done():
		}
	}
}

// freed is called when a run has given back the run lock. An attempt that waits for that has to be
// faster than the job's next tick.
func (j *job) freed() {
	if j.sight.waits.Load() {
		j.sight.soon.Store(true)
		j.scheduler.wakeWatch()
	}
}

// wakeWatch ends the pause of watch.
func (s *Scheduler) wakeWatch() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// lookAround looks at all jobs that are due for it, and returns how long there is nothing more to do.
func (s *Scheduler) lookAround() time.Duration {
	now, wait := time.Now(), watchEvery
	var jobs []*job
	for _, j := range s.all() {
		if j.sight.at.IsZero() {
			j.sight.at = now.Add(rand.N(firstLooks))
		}
		if j.sight.soon.Swap(false) {
			j.sight.at = now
		}
		if left := j.sight.at.Sub(now); left > 0 {
			wait = min(wait, left)
		} else {
			jobs = append(jobs, j)
		}
	}
	for part := range slices.Chunk(jobs, lookedAtOnce) {
		if s.claims.Err() != nil {
			break
		}
		s.lookAt(s.readJobs(part))
		wait = watchStep
	}
	return max(wait, watchStep)
}

// readJobs reads the records of jobs, and returns those that a majority of the nodes has answered
// for. The other jobs are read again after leastLook, so a failed read delays only its own job.
func (s *Scheduler) readJobs(jobs []*job) (read []*job, readings []quorum.Reading) {
	all := make([]quorum.Reading, len(jobs))
	var reading sync.WaitGroup
	for i, j := range jobs {
		reading.Go(func() { all[i], _ = s.access.Engine.ReadJob(s.claims, j.name) })
	}
	reading.Wait()
	retry := time.Now().Add(leastLook)
	for i, j := range jobs {
		if all[i].Answered() {
			read, readings = append(read, j), append(readings, all[i])
		} else {
			j.sight.at = retry
		}
	}
	return read, readings
}

// lookAt looks at some jobs, given the reading of each.
func (s *Scheduler) lookAt(jobs []*job, readings []quorum.Reading) {
	now := s.clock.Now()
	began := s.clock.At(s.began)
	afters := make([]time.Time, len(jobs))
	for i, j := range jobs {
		afters[i] = j.unknown(readings[i], began)
		if !j.sight.past.Covers(afters[i], now) {
			j.sight.past = j.plan.PastTimes(afters[i], now)
		}
	}
	places := make(chan struct{}, mostLooks)
	var closing sync.WaitGroup
	for i, j := range jobs {
		places <- struct{}{}
		closing.Go(func() {
			defer func() { <-places }()
			ticks, then := j.old(readings[i], afters[i], now)
			j.look(readings[i], ticks, then, now)
		})
	}
	closing.Wait()
}

// unknown returns the moment after which this replica does not know whether all ticks are closed. From
// before it was there it only counts ticks of a schedule that the nodes know.
func (j *job) unknown(r quorum.Reading, began time.Time) time.Time {
	after := j.scheduler.clock.At(j.added)
	if began.After(after) {
		after = began
	}
	if j.record != nil {
		planned, votes := r.Planned(j.record.plan.Words), r.FirstVotes(j.claimer.access.MaxTTL)
		if !planned.IsZero() && j.catchUp.last == 0 && votes.After(planned) {
			planned = votes
		}
		if !planned.IsZero() && planned.Before(after) {
			after = planned
		}
	}
	if !j.owedSince.IsZero() && j.owedSince.Before(after) {
		after = j.owedSince
	}
	// A new job on new nodes begins when they vote.
	if first, last := j.sight.waitedFor(); last.After(after) && j.catchUp.last == 0 &&
		r.IsNewSince(first.Add(-j.claimer.access.MaxTTL)) {
		after = last
	}
	for _, limit := range []time.Time{j.sight.closed, r.Since()} {
		if limit.After(after) {
			after = limit
		}
	}
	return after
}

// old returns the ticks after a moment whose cutoff has passed, and when the next one will be old; the zero
// time: never. Earlier ones whose runs have no end are among them. A next attempt does not wait for the
// end of a long Grace.
func (j *job) old(r quorum.Reading, after, now time.Time) (ticks []due, then time.Time) {
	all := append(r.Unended(after), j.sight.past.Since(after)...)
	for i, at := range all {
		next := time.Time{}
		if i+1 < len(all) {
			next = all[i+1]
		}
		d := j.tick(at, next)
		d.cutoff = j.cutoff(d, all[i:])
		end := d.cutoff
		if soon := at.Add(attemptLook); j.claimer.attempts > 1 && soon.Before(end) {
			end = soon
		}
		if end.After(now) {
			return ticks, end
		}
		ticks = append(ticks, d)
	}
	return ticks, time.Time{}
}

// lockerLag is by how many ticks the clock of a Locker's machine may lag behind the nodes.
const lockerLag = spec.Lookahead / 2

// cutoff returns from when no replica starts a tick on time: at the end of its Grace, or when a later
// tick is claimed instead. To wait for the end of a long Grace would be too late, because the nodes
// drop old ticks. times has the scheduled times from this tick on.
func (j *job) cutoff(d due, times []time.Time) time.Time {
	end, later := d.at.Add(d.grace), 1
	if j.scheduler.gocron == nil {
		later = lockerLag
	}
	if later < len(times) && times[later].Before(end) {
		return times[later]
	}
	return end
}

// look closes what can be closed of old ticks, and plans the next look. The next ticks will be old then.
func (j *job) look(r quorum.Reading, ticks []due, then, now time.Time) {
	found := j.judge(r, everyNode, ticks, now)
	found.busy = len(found.run) > 0 && j.yields(found.run[0]) || found.busy
	if found.canClose() && !j.removed.Load() && j.scheduler.claiming.enter() {
		for before := len(found.open) + 1; found.canClose() && len(found.open) < before; {
			before = len(found.open)
			found = j.closeLate(found, ticks, now)
		}
		j.scheduler.claiming.leave()
	}
	j.sight.open, j.sight.suspects = found.open, found.suspects
	j.sight.stored = j.sight.stored || r.HasPlan()
	if len(found.open) == 0 && then.IsZero() {
		j.finished(r, now)
	}
	j.sight.waits.Store(len(found.run) > 0 && found.run[0].again.Number > 0)
	next, again, rest := mostRest, mostAgain, mostLook
	if j.claimer.attempts > 1 {
		again, rest = attemptLook, attemptLook
		if len(found.suspects) > 0 {
			again = attemptAfter
		}
	}
	if !then.IsZero() {
		next = min(next, then.Sub(now))
	}
	switch {
	case len(found.open) > 0:
		first := found.open[0].at
		j.sight.close(first.Add(-time.Millisecond))
		next = min(max(now.Sub(first)/4, leastAgain), again)
		if last := ticks[len(ticks)-1]; !last.next.IsZero() {
			next = min(next, ticksALook*last.next.Sub(last.at)) // before the nodes drop ticks
		}
	case len(ticks) > 0:
		last := ticks[len(ticks)-1]
		j.sight.close(last.at)
		if !last.next.IsZero() {
			next = max(next, min(ticksALook*last.next.Sub(last.at), rest))
		}
	}
	next = max(next, leastLook)
	j.sight.at = time.Now().Add(next + rand.N(min(next, mostGrace)/4))
}

// everyNode stands for the nodes that have granted a claim, if there is none.
const everyNode = ^quorum.Set(0)
