package schedule

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/source"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// maxRowWarnings is how many rows get warnings about a valid schedule that may be a mistake.
const maxRowWarnings = 100

// maxRowCrontab is the length of a row's crontab, in bytes, at most. A megabyte takes seconds to
// parse, and the ticks of other rows would wait.
const maxRowCrontab = 4096

var errNameOfAdd = invalid("the name is taken by a job of Add")

// rowHost turns the rows of a Source into jobs of a Scheduler. It implements source.Host.
type rowHost struct {
	*source.Follower[Job]
	s         *Scheduler
	announcer *recovery.RowAnnouncer
	unlister  *source.Unlister

	firstUse time.Time // set before the first row is read
	warnings int       // rows whose warnings were logged
}

// A row is what the successive jobs of one row share. New times or options replace the job, but a
// run in progress keeps its retries.
type row struct {
	run     atomic.Pointer[func(context.Context, Tick) error] // the newest
	deleted chan struct{}                                     // closed when deleted or invalid
	active  atomic.Int64                                      // runs in progress
	unseen  atomic.Bool                                       // a tick could not read the row
	options uint64                                            // their digest; only Put uses it
}

func newRowHost(s *Scheduler, read Source, every time.Duration) *rowHost {
	h := &rowHost{s: s, announcer: recovery.NewRowAnnouncer(), unlister: source.NewUnlister()}
	h.Follower = source.NewFollower(source.Config[Job]{Read: read, Every: every, Host: h,
		Now: s.clock.Now, Logger: s.log})
	return h
}

// follow follows the Source until Shutdown. gocron must have started.
func (h *rowHost) follow() {
	s, ctx, ok := h.s, h.s.claimCtx, false
	if h.firstUse, ok = source.FirstUse(ctx, s.access); !ok {
		return
	}
	s.background.Go(func() { h.announcer.Run(ctx, func() []*recovery.Job { return s.jobsOf(true) }) })
	s.background.Go(func() {
		inUse := func(name string) bool { return s.findJob(name) != nil }
		h.unlister.Run(ctx, s.access, s.clock.Now, inUse)
	})
	h.Run(ctx)
}

// jobsOf returns the current jobs that are rows, or those that are not.
func (s *Scheduler) jobsOf(rows bool) (jobs []*recovery.Job) {
	for _, j := range s.recoveryJobs() {
		if (j.Row != nil) == rows {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// findRow returns the job of the row with the given name, or nil.
func (s *Scheduler) findRow(name string) *job {
	if j := s.findJob(name); j != nil && j.row != nil {
		return j
	}
	return nil
}

// isAdded reports whether a job of Add has the name.
func (s *Scheduler) isAdded(name string) bool {
	j := s.findJob(name)
	return j != nil && j.row == nil
}

// findOrLookUp is like findJob, for a name that an operator has given. The row may be newer than
// the last load. If so, the operator's records are offered again once the job is there.
func (s *Scheduler) findOrLookUp(name string) *job {
	j := s.findJob(name)
	if j == nil && s.rows != nil && s.currentState() == stateStarted && checkJobName(name) == nil {
		s.rows.Ask(name, func(time.Time, error) {
			if s.findJob(name) != nil {
				s.controls.SyncSoon()
			}
		})
	}
	return j
}

// parseRow is like parse, but accepts a schedule that has ended, however long ago.
func (s *Scheduler) parseRow(r Job) (parsedJob, error) {
	if text, _, _ := gocronx.CrontabOf(r.When); len(text) > maxRowCrontab {
		return parsedJob{}, invalid("the crontab has %d bytes; the limit is %d", len(text),
			maxRowCrontab)
	}
	p, err := s.parse(r, true)
	if s.isAdded(r.Name) {
		err = errors.Join(err, errNameOfAdd)
	}
	return p, err
}

func (h *rowHost) Name(r Job) string { return r.Name }
func (h *rowHost) Loaded()           { h.announcer.Loaded() }

func (h *rowHost) Digest(r Job) uint64 {
	return gocronx.Digest(&struct {
		when            gocron.JobDefinition
		options         jobOptions
		since           time.Time
		hasRun, isAdded bool
	}{r.When, h.s.jobOptions(r.Options), r.Since, r.Run != nil, h.s.isAdded(r.Name)})
}

func (h *rowHost) Keep(r Job) {
	if j := h.s.findRow(r.Name); j != nil { // a finished job has retired
		j.row.update(r.Run)
	}
}

func (r *row) call(ctx context.Context, tick Tick) error { return (*r.run.Load())(ctx, tick) }

func (r *row) update(run func(context.Context, Tick) error) {
	r.run.Store(&run)
	r.unseen.Store(false)
}

// Put adds the row's job. It replaces the previous job if the times or the options differ.
func (h *rowHost) Put(r Job) error {
	s := h.s
	p, err := s.parseRow(r)
	if err != nil {
		return err
	}
	if p.spec.HasEnded(s.clock.Now().Add(-recovery.MaxRowAge)) {
		h.Stop(r.Name)
		return nil
	}
	since, options := sinceOf(r, p.spec), gocronx.Digest(&p.options)
	p.row, p.replaces = &row{deleted: make(chan struct{})}, s.findRow(r.Name)
	if old := p.replaces; old != nil {
		p.row, since = old.row, old.sinceAfterEdit(p.spec, since)
		if sameTimes(old.spec, p.spec) && options == p.row.options && since.Equal(old.since()) {
			p.row.update(r.Run)
			return nil
		}
		_ = old.remove() // fails only after Shutdown
	}
	p.row.update(r.Run)
	p.row.options = options
	p.recovery = &recovery.Row{Since: since, FirstUse: h.firstUse,
		Ask: func(answer func(time.Time, error)) { h.Ask(p.name, answer) }}
	j, err := s.insert(p)
	switch {
	case errors.Is(err, errShutDown):
		return nil
	case err == nil && len(j.spec.Warnings) > 0 && h.warnings < maxRowWarnings:
		h.warnings++
		j.logWarnings()
	}
	return err
}

// Stop removes the row's job, if it has one.
func (h *rowHost) Stop(name string) {
	s := h.s
	j := s.findRow(name)
	if j == nil {
		return
	}
	close(j.row.deleted)
	_ = j.remove()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.jobs[name] == j {
		delete(s.jobs, name)
		s.scanned = nil
	}
}

// Deleted takes the job off the nodes' list.
func (h *rowHost) Deleted(name string) {
	if checkJobName(name) == nil {
		h.unlister.Add(name)
	}
}

// sinceOf returns the Since that applies to a row.
func sinceOf(r Job, sp spec.Spec) time.Time {
	if _, oneTime := sp.Schedule.(gocron.OneTimeJobSchedule); oneTime {
		return time.Time{}
	}
	return r.Since
}

// since returns the time of the job's earliest possible tick, or zero.
func (j *job) since() time.Time {
	if j.row == nil {
		return time.Time{}
	}
	return j.recovery.Row.Since
}

// sinceAfterEdit returns the Since for the job that follows j, whose row now says next and since.
func (j *job) sinceAfterEdit(next spec.Spec, since time.Time) time.Time {
	now, same := j.scheduler.clock.Now(), sameTimes(j.spec, next)
	switch {
	case same && since.IsZero() && !j.since().After(now):
		return j.since()
	case same && !j.row.unseen.Load() && since.After(j.since()) && !since.After(now):
		// Only another column has changed, which must not drop a tick that waits. But if a tick
		// could not read the row, the row may have had other times then.
		return j.since()
	case since.IsZero():
		// The edit is often found by a tick that is due. If the new times include it, it still runs.
		from := now.Add(-j.ticks.MaxGrace())
		if due := j.spec.DueTimes(from, now).Due; due.Equal(next.DueTimes(from, now).Due) {
			return sinceOf(Job{Since: due}, next)
		}
	}
	return since
}

// sameTimes reports whether two schedules have the same ticks. A description omits milliseconds.
func sameTimes(a, b spec.Spec) bool {
	first, _ := a.Schedule.(gocron.OneTimeJobSchedule)
	second, _ := b.Schedule.(gocron.OneTimeJobSchedule)
	return a.Description() == b.Description() &&
		slices.EqualFunc(first.StartAt, second.StartAt, time.Time.Equal)
}

// errRowChanged ends a claim whose job was replaced or deleted. It is not reported.
var errRowChanged = errors.New("schedule: the job's row has changed")

// A rereadError ends one try to claim the tick of a row. The next try reads the row again.
type rereadError struct{ error }

func (e rereadError) Unwrap() error { return e.error }

// claimRow reads the job's row, and claims the tick while that answer is valid.
func (j *job) claimRow(ctx context.Context, t claim.Tick) (*claim.Grant, error) {
	s := j.scheduler
	inTime, cancel := context.WithTimeout(ctx, t.TimeLeft(s.clock.Now()))
	defer cancel()
	// A source that hangs must not keep the slots from the jobs of Add.
	validUntil, err := s.rows.Await(inTime, j.name, t.InSlot)
	switch {
	case j.isRemoved():
		return nil, errRowChanged
	case err != nil:
		j.row.unseen.Store(true)
		return nil, rereadError{&claim.Error{Kind: ErrTickUndecided, Job: j.name, At: t.At, Cause: err}}
	}
	valid, cancel := context.WithDeadline(ctx, validUntil)
	defer cancel()
	g, err := j.claimer.Claim(valid, t)
	if errors.Is(err, ErrTickUndecided) && valid.Err() != nil {
		err = rereadError{err}
	}
	return g, err
}

// currentJob reads the row for an operator's request, and returns its job. It returns nil if the
// row is gone, or if the Source has not answered by the request's longest deadline.
func (j *job) currentJob() *job {
	s := j.scheduler
	ctx, cancel := context.WithTimeout(s.claimCtx, requestTTL)
	defer cancel()
	for {
		if _, err := s.rows.Await(ctx, j.name, false); err == nil {
			return s.findRow(j.name)
		}
		if !claim.Sleep(ctx, time.Second) {
			return nil
		}
	}
}

// rereadForRetry reads the row before a retry, which finds a deletion or a new Run. It ignores a
// failure, because the run has already begun.
func (j *job) rereadForRetry(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(j.scheduler.claimCtx, cancel)()
	_, _ = j.scheduler.rows.Await(ctx, j.name, true)
}
