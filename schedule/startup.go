package schedule

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
)

// gocron starts as soon as a majority of the nodes has reported its time, and fires only later
// ticks. A startup tick is one that was due before that. The newest startup tick of each job is
// claimed if it is still within its Grace, and one of the following holds:
//
//   - It was due on this replica, after Start and Add, while no majority answered.
//   - It was due earlier, and the nodes already stored this schedule. The replica that should have
//     run it had then stopped or removed the job, and this replica was not ready yet.
//
// All other startup ticks that were due on this replica go to Observer.Skipped. Ticks whose Grace
// has expired are left to package recovery.

const (
	// syncRetryInterval is the time between two tries to reach a majority of the nodes.
	syncRetryInterval = 250 * time.Millisecond
	// startupReportInterval is how often expired ticks are reported in the meantime.
	startupReportInterval = 10 * time.Second
	// maxStartupReads is how many jobs are looked up on the nodes concurrently.
	maxStartupReads = 8
)

// A startup is the phase from Start until gocron is started.
type startup struct {
	scheduler *Scheduler
	began     clock.Reading  // when Start was called
	reported  clock.Reading  // ticks whose Grace had expired by then have been reported
	lastSync  bridge.Failure // which nodes did not report their time, and why
}

// syncClock asks the nodes for their time once.
func (up *startup) syncClock() {
	s := up.scheduler
	failed := s.clock.Sync(s.claimCtx)
	up.lastSync = bridge.Failure{Errs: failed,
		Votes: s.access.Engine.Nodes() - len(failed)}
}

// awaitMajority retries until a majority of the nodes has reported its time, or until Shutdown. In
// the meantime it logs why no tick can run, and reports ticks that expire by this machine's clock.
func (up *startup) awaitMajority() {
	s := up.scheduler
	var logged clock.Reading
	for s.claimCtx.Err() == nil && !s.clock.Synced() {
		now := s.access.Clock.Now()
		if logged.IsZero() || now.Since(logged) >= time.Minute {
			err := s.access.Error("ask the time", "", up.lastSync)
			if round, ok := errors.AsType[*redlock.RoundError](err); ok {
				round.Op = "start scheduling" // the nodes' errors name the request
			}
			s.log.Warn("schedule: no tick can run until a majority of the nodes answers",
				"error", err)
			logged = now
		}
		if now.Since(up.reported) >= startupReportInterval {
			up.reportExpired(now)
		}
		claim.Sleep(s.claimCtx, syncRetryInterval)
		up.syncClock()
	}
	if s.clock.Synced() {
		s.log.Info("schedule: reached a majority of the nodes; scheduling started")
	}
}

// reportExpired reports the ticks whose Grace has expired since the last call.
func (up *startup) reportExpired(now clock.Reading) {
	s := up.scheduler
	until := s.clock.At(now)
	for _, t := range startupTicks(s.allJobs(), s.clock.At(up.began), s.clock.At(up.reported), until) {
		if t.dueHere && !t.At.Add(t.job.ticks.MaxGrace()).After(until) {
			t.reportUndecided(up.lastSync)
		}
	}
	up.reported = now
}

// finish starts gocron and the background work. The clock must follow the nodes by now: with a
// clock that is an hour ahead, gocron would run nothing for an hour.
func (up *startup) finish() {
	s := up.scheduler
	defer s.controls.SyncSoon() // requests may have waited for the start
	defer close(s.gocronStarted)
	if s.claimCtx.Err() != nil {
		return
	}
	jobs, now := s.allJobs(), s.clock.Freeze(s.gocron.Start)
	began, reported := s.clock.At(up.began), s.clock.At(up.reported)
	s.scanner.SetStart(up.began)
	s.background.Go(func() {
		s.runStartupTicks(startupTicks(jobs, began, reported, now), up.lastSync)
	})
	s.background.Go(func() {
		select {
		case <-s.gocronStarted: // Add announces the jobs that are added from then on
			if s.rows != nil {
				s.background.Go(s.rows.follow)
			}
			new(recovery.Announcer).Run(s.claimCtx, func() []*recovery.Job { return s.jobsOf(false) })
		case <-s.claimCtx.Done():
		}
	})
	s.background.Go(func() { s.scanner.Run(s.claimCtx, s.recoveryJobs) })
	if s.roster != nil {
		s.background.Go(func() { s.roster.Run(s.rosterJobs) })
	}
}

// A startupTick is a tick that was due before gocron had the job.
type startupTick struct {
	claim.Tick
	job     *job
	newest  bool // it is the job's newest startup tick
	dueHere bool // it was due after Start and after the job was added
}

// startupTicks lists the ticks of jobs that were due up to until, and whose Grace had not expired
// at since. began is when Start was called.
func startupTicks(jobs []*job, began, since, until time.Time) (ticks []startupTick) {
	for _, j := range jobs {
		times := j.spec.DueTimes(since.Add(-j.ticks.MaxGrace()), until.Add(-gocronx.EarlySlack))
		if times.Due.IsZero() {
			continue
		}
		for i, at := range times.All {
			if at.After(until) || !j.spec.Includes(at) || at.Before(j.since()) {
				continue
			}
			next := times.Next
			if i+1 < len(times.All) {
				next = times.All[i+1]
			}
			ticks = append(ticks, startupTick{Tick: j.ticks.Tick(at, next), job: j,
				newest:  at.Equal(times.Due),
				dueHere: at.After(began) && at.After(j.scheduler.clock.At(j.recovery.Added))})
		}
	}
	return ticks
}

// runStartupTicks runs the startup ticks that qualify, oldest first. It reports the others that
// were due here, with lastSync as the cause.
func (s *Scheduler) runStartupTicks(ticks []startupTick, lastSync bridge.Failure) {
	slices.SortStableFunc(ticks, func(a, b startupTick) int { return a.At.Compare(b.At) })
	for _, t := range ticks {
		switch {
		case t.job.isRemoved():
			continue
		case !t.newest || t.TimeLeft(s.clock.Now()) <= 0:
			if t.dueHere {
				t.reportUndecided(lastSync)
			}
			continue
		case !s.claims.enter():
			return
		}
		s.startupReads <- struct{}{}
		go func() {
			defer s.claims.leave()
			scheduled := t.dueHere || t.wasScheduled()
			<-s.startupReads
			if scheduled {
				t.claimAndStart()
			}
		}()
	}
}

// wasScheduled reports whether a tick that was due before this replica had the job may need to run.
func (t startupTick) wasScheduled() bool {
	j, s := t.job, t.job.scheduler
	if j.row != nil {
		return j.recovery.RowOwes(s.claimCtx, t.At)
	}
	return s.access.Engine.WasScheduled(s.claimCtx, j.name, j.ticks.Recorder.Description(), t.ID())
}

// claimAndStart claims the tick and starts its run. The caller has entered Scheduler.claims. A
// failed claim is reported only if the tick was due here: an earlier tick may have run before the
// nodes lost their data.
func (t startupTick) claimAndStart() {
	s := t.job.scheduler
	ctx, cancel := context.WithCancel(s.claimCtx)
	defer cancel()
	go func() { // for other ticks, gocron cancels the context
		select {
		case <-t.job.removed:
			cancel()
		case <-ctx.Done():
		}
	}()
	g, err := t.job.claimOnTime(ctx, t.Tick, s.slots.Limited()) // gocron's limit does not see it
	switch {
	case err == nil:
		s.runner.start(t.job, g, nil)
	case t.dueHere:
		t.job.reportSkipped(t.At, false, err)
	default:
		s.tickLog.Debug("schedule: tick from before startup not run here", t.job.name, t.At, err)
	}
}

// reportUndecided reports that this replica could not claim the tick.
func (t startupTick) reportUndecided(cause bridge.Failure) {
	t.job.reportSkipped(t.At, false,
		t.job.claimer.NoQuorumError(ErrTickUndecided, t.Tick, cause, ""))
}
