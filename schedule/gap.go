package schedule

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// gocron is started as soon as a majority of the nodes has told the time. Ticks that were due before
// that are found here. The newest of each job is run late, if it is still within its Grace, and if
//
//   - it was due here, after Start and after the job was added, while no majority answered;
//   - or it was due before, and the nodes knew the job with this schedule. Then the replica that was
//     to run it had gone or removed the job, and this one had not started or added it yet.
//
// All others that were due here are missed, and this replica tells so.

const (
	// learnPause is the pause between two questions as long as no majority has ever answered.
	learnPause = 250 * time.Millisecond
	// missedEvery is how often missed ticks are told meanwhile.
	missedEvery = 10 * time.Second
	// mostLooks is how many jobs are looked up on the nodes at once.
	mostLooks = firstClaims
)

// A gap is the time from Start until gocron is started.
type gap struct {
	began clock.Reading  // Start
	told  clock.Reading  // ticks whose Grace was over by then have been told
	why   quorum.Outcome // why no majority told the time
}

// An overdue is a tick that was due in a gap.
type overdue struct {
	due
	job    *job
	newest bool // of the job
	here   bool // it was due after Start, and after the job was added
}

// learnTime asks the nodes until a majority of them has told the time, or Shutdown. Meanwhile no
// tick can run. It tells which are missed, by this machine's clock, and logs why.
func (s *Scheduler) learnTime(g *gap) {
	var said clock.Reading
	for s.claims.Err() == nil && !s.clock.Synced() {
		now := s.access.Clock.Now()
		if said.IsZero() || now.Since(said) >= time.Minute {
			s.log.Warn("schedule: no tick can run until a majority of the nodes answers",
				"error", s.access.Error("ask the time", "", g.why))
			said = now
		}
		if now.Since(g.told) >= missedEvery {
			s.tellMissed(g, now)
		}
		timer := time.NewTimer(learnPause)
		select {
		case <-timer.C:
		case <-s.claims.Done():
			timer.Stop()
		}
		g.asked(s)
	}
	if s.clock.Synced() {
		s.log.Info("schedule: a majority of the nodes answers")
	}
}

// asked asks the nodes for their time.
func (g *gap) asked(s *Scheduler) {
	silent := s.clock.Sync(s.claims)
	g.why = quorum.Outcome{Verdict: quorum.NoQuorum, Errs: silent,
		Votes: s.access.Engine.Nodes() - len(silent)}
}

// tellMissed tells the ticks whose Grace is over by now.
func (s *Scheduler) tellMissed(g *gap, now clock.Reading) {
	until := s.clock.At(now)
	for _, p := range s.overdue(s.all(), s.clock.At(g.began), s.clock.At(g.told), until) {
		if p.here && !p.own.Add(p.job.mostGrace()).After(until) {
			p.missed(g.why)
		}
	}
	g.told = now
}

// catchUp runs overdue ticks, or tells them, if they were due here. If gocron may only run so many
// jobs at once, these run one after the other.
func (s *Scheduler) catchUp(ticks []overdue, why quorum.Outcome) {
	looks := make(chan struct{}, mostLooks)
	for _, p := range ticks {
		switch {
		case p.job.removed.Load():
			continue
		case !p.newest || p.patience(s.clock.Now()) <= 0:
			if p.here {
				p.missed(why)
			}
			continue
		case !s.claiming.enter():
			return
		}
		looks <- struct{}{}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			known := p.here || s.access.Engine.WasScheduled(s.claims, p.job.name,
				spec.Shorten(p.job.plan.Description()), p.ms())
			<-looks
			if known {
				p.runLate()
			} else {
				s.claiming.leave()
			}
		}()
		if s.limited {
			select {
			case <-ended:
			case <-s.left:
				return
			}
		}
	}
}

// overdue lists the ticks of jobs that were due until a moment, from the first one on whose Grace was
// not over at an earlier moment. began is when Start was called.
func (s *Scheduler) overdue(jobs []*job, began, since, until time.Time) (all []overdue) {
	for _, j := range jobs {
		f := j.plan.DueTimes(since.Add(-j.mostGrace()), until.Add(-gocronx.EarlySlack))
		if f.Due.IsZero() {
			continue
		}
		for n, own := range f.All {
			if own.After(until) || !j.plan.Includes(own) {
				continue
			}
			after := f.Next
			if n+1 < len(f.All) {
				after = f.All[n+1]
			}
			all = append(all, overdue{due: j.tick(own, after), job: j, newest: own.Equal(f.Due),
				here: own.After(began) && own.After(s.clock.At(j.added))})
		}
	}
	return all
}

// mostGrace is how long after its instant a tick of the job can still be started.
func (j *job) mostGrace() time.Duration {
	if j.grace == 0 {
		return mostGrace
	}
	return j.grace
}

// missed tells that nobody can have run the tick here.
func (p overdue) missed(why quorum.Outcome) {
	p.job.skipped(p.tick(), p.job.claimer.refusal(ErrTickUndecided, p.due, why, ""))
}

func (p overdue) tick() Tick { return Tick{Job: p.job.name, At: p.at.UTC(), Attempt: 1} }

// runLate claims and runs the tick. It ends with the run. If this replica was not here when the tick
// was due, it cannot say that a tick is missed: it may have been run before the nodes forgot it.
func (p overdue) runLate() {
	s := p.job.scheduler
	got, err := p.job.claimer.claim(s.claims, p.due)
	switch {
	case err == nil:
		s.running.enter()
	case p.here:
		p.job.skipped(p.tick(), err)
	default:
		s.skips.debug("schedule: late tick not run here", p.job.name, p.at, err)
	}
	s.claiming.leave()
	if err == nil {
		p.job.execute(got, make(chan error, 1))
	}
}

// foreseen lists the job's next instants while gocron has not been started, because no majority of
// the nodes answers. They are by this machine's clock.
func (j *job) foreseen(n int) (next []time.Time) {
	s := j.scheduler
	s.mu.Lock()
	waits := s.state == started
	s.mu.Unlock()
	if waits && !s.clock.Synced() {
		next = j.plan.NextTimes(s.clock.Now(), n)
	}
	return next
}
