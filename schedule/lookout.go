package schedule

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A lookout looks after the past ticks of a bound Locker. It gives a copy of each job to a Scheduler
// that has no gocron and runs nothing, and lets that look, see look.go.
//
// gocron shows a job's schedule, but not its options: the job may begin later, be stopped, or not use
// the locker at all. So a copy is looked at only if it has the next instants that gocron lists, and only
// while gocron calls Lock when they come.
type lookout struct {
	locker   *Locker
	observer *Observer
	clock    *gocronx.Clock
	began    clock.Reading

	refreshAt time.Time // only watch uses it

	mu         sync.Mutex            // guards below, and the fields of the copies that change
	copies     map[string]*jobCopy   // by the name of the job
	schedulers map[string]*Scheduler // by the name of their location; mostly there is one
}

// A jobCopy is a job of the user's scheduler, as far as a Locker can know it.
type jobCopy struct {
	*job
	listed []time.Time // its first ticks here, as gocron listed them

	expected time.Time // when gocron should call Lock next; zero: never
	compared bool      // with listed
	differs  bool      // from listed
}

// comparedTicks is how many ticks of a copy are compared with gocron's.
const comparedTicks = 4

func newLookout(l *Locker, missed func(TickEvent)) *lookout {
	return &lookout{locker: l, observer: &Observer{Missed: missed}, clock: gocronx.NewClock(l.access),
		began: l.access.Clock.Now(), copies: make(map[string]*jobCopy),
		schedulers: make(map[string]*Scheduler)}
}

// watch looks at the jobs that are due for it, and sets a timer to do so again. That ends when the
// scheduler is shut down or the client is closed. A Locker is not told of the first, so no goroutine
// waits in between.
func (o *lookout) watch() {
	jobs, alive := o.locker.current()
	if !alive {
		o.locker.skips.missed.end()
		o.locker.skips.lost.end()
		return
	}
	o.follow(jobs)
	if o.clock.Correct(); !o.clock.Synced() {
		o.clock.Sync(context.Background())
	}
	wait := watchEvery
	if o.clock.Synced() { // by a clock that is ahead, ticks would be closed within their Grace
		o.compare()
		for _, s := range o.handOut() {
			wait = min(wait, s.lookAround())
		}
		o.refresh()
	}
	time.AfterFunc(wait, o.watch)
}

// refresh keeps the stored schedules current, see announce.go. A Locker cannot see which jobs of its
// scheduler use it, so it refreshes only those that the nodes have known.
func (o *lookout) refresh() {
	if time.Now().Before(o.refreshAt) {
		return
	}
	o.refreshAt = time.Now().Add(refreshPause())
	var jobs []*job
	o.mu.Lock()
	for name, c := range o.copies {
		if c.scheduler.jobs[name] == c.job && c.sight.stored && !c.expected.IsZero() {
			jobs = append(jobs, c.job)
		}
	}
	o.mu.Unlock()
	announceAll(context.Background(), jobs, true)
}

// follow drops the copies of jobs that were removed or have another schedule, and copies new jobs.
func (o *lookout) follow(jobs map[string]snapshot) {
	o.mu.Lock()
	for name, c := range o.copies {
		if b, ok := jobs[name]; ok && c.isOf(b) {
			delete(jobs, name)
		} else {
			delete(o.copies, name)
		}
	}
	o.mu.Unlock()
	for _, b := range jobs {
		// Before Start gocron lists nothing. An instant that is due is left to Lock.
		if f, _ := gocronx.FindDue(b.job.NextRuns, o.locker.now()); f.Due.IsZero() && !f.Next.IsZero() {
			o.expect(b, f)
		}
	}
}

// isOf reports whether it is a copy of the job as that is now.
func (c *jobCopy) isOf(b snapshot) bool {
	return c.claimer == b.claimer &&
		c.record.plan.Words == spec.Shorten(spec.Describe(b.shown, c.plan.Location))
}

// expect takes note of gocron's list of a job's instants, which must not be empty.
func (o *lookout) expect(b snapshot, f gocronx.RunTimes) {
	o.mu.Lock()
	defer o.mu.Unlock()
	c := o.copies[b.claimer.job]
	if c == nil || c.differs || !c.isOf(b) {
		c = o.newCopy(b, f)
		o.copies[c.name] = c
	}
	c.expected = f.Next
}

// claimed takes note of what came of the claim of a tick.
func (o *lookout) claimed(job string, d due, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if c := o.copies[job]; c != nil {
		c.sight.claimed(d.at, err)
	}
}

// newCopy copies a job. Called with o.mu held.
func (o *lookout) newCopy(b snapshot, f gocronx.RunTimes) *jobCopy {
	listed := slices.DeleteFunc(slices.Clone(f.All), f.Due.After)
	listed = listed[:min(len(listed), comparedTicks)]
	l, first := o.locker, listed[0]
	j := &job{scheduler: o.schedulerIn(first.Location()), name: b.claimer.job, grace: l.grace,
		claimer: b.claimer, plan: spec.Spec{Schedule: b.shown, Location: first.Location()}}
	next := time.Time{}
	if len(listed) > 1 {
		next = listed[1]
	}
	j.record = l.recordOf(j.name, newDue(first, next, l.grace), j.plan.Description())
	switch {
	case b.interval > 0:
		// The instant of another replica can lie at the very end of the interval that names the tick.
		j.grace = b.interval + newDue(first, first.Add(b.interval), l.grace).grace
		j.plan.Schedule = gocron.DurationJobSchedule{Duration: b.interval}
		for i, at := range listed {
			listed[i] = spec.GridFloor(at, b.interval)
		}
	case j.plan.Stride() > 1:
		j.plan.Bounds.StartAt = first
	}
	return &jobCopy{job: j, listed: listed}
}

// schedulerIn returns the Scheduler for the copies in a location. Called with o.mu held.
func (o *lookout) schedulerIn(location *time.Location) *Scheduler {
	s, l := o.schedulers[location.String()], o.locker
	if s == nil {
		s = &Scheduler{access: l.access, log: l.access.Logger, skips: l.skips, observer: o.observer,
			location: location, clock: o.clock, claims: context.Background(), began: o.began}
		o.schedulers[location.String()] = s
	}
	return s
}

// compare finds out which new copies have the ticks that gocron has listed.
func (o *lookout) compare() {
	var fresh []*jobCopy
	o.mu.Lock()
	for _, c := range o.copies {
		if !c.compared {
			fresh = append(fresh, c)
		}
	}
	o.mu.Unlock()
	now := o.locker.now()
	for _, c := range fresh {
		after := c.listed[0].Add(-spec.MinInterval / 2)
		times := c.plan.PastTimes(after, now).All()
		o.mu.Lock()
		c.compared = true
		c.differs = !slices.EqualFunc(c.listed, times[:min(len(times), len(c.listed))],
			func(a, b time.Time) bool { return a.UnixMilli() == b.UnixMilli() })
		c.added = o.began // moved to just before its first tick here
		c.added.Mono += after.Sub(o.clock.At(o.began))
		o.mu.Unlock()
	}
}

// handOut gives each Scheduler the copies that it may look at now. Only watch uses their jobs.
func (o *lookout) handOut() (all []*Scheduler) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range o.schedulers {
		s.jobs = make(map[string]*job)
		all = append(all, s)
	}
	overdue := o.locker.now().Add(-spec.MinInterval / 2)
	for name, c := range o.copies {
		if c.compared && !c.differs && (c.expected.IsZero() || c.expected.After(overdue)) {
			c.scheduler.jobs[name] = c.job
		}
	}
	return all
}
