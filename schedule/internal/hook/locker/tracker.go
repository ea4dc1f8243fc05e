package locker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

const (
	// firstPassDelay is the time from start to the first pass of the Scanner.
	firstPassDelay = time.Second
	// verifiedTicks is how many scheduled times of a job are compared with gocron's.
	verifiedTicks = 4
)

// A JobList has the jobs of a gocron scheduler whose ticks a Locker claims.
type JobList interface {
	// ValidJobs returns the jobs, in a new map. alive is false after Shutdown.
	ValidJobs() (jobs map[Key]Job, alive bool)
	// HasJob reports whether a valid job has the given name.
	HasJob(ctx context.Context, name string) bool
	// Retire is called when a job has no ticks left to run or to report.
	Retire(Key)
}

// A Starter makes gocron fire runs that none of its timers would. Its methods must not block.
type Starter interface {
	// OfferRequest leads to a call of Claims.ClaimRequest, unless it returns false.
	OfferRequest(jobscript.Control) bool
	// OfferLateRun may lead to a call of Claims.ClaimLate.
	OfferLateRun(Key)
	// HasBacklog reports whether gocron would run the job, and has calls of any job in its queue.
	HasBacklog(Key) bool
}

// A tracker finds the missed and lost ticks of a user's scheduler. It rebuilds the Spec of each of
// gocron's jobs, and passes the jobs to a recovery.Scanner.
//
// gocron keeps the timers, and may be stopped. A job is therefore scanned only if its Spec yields
// the same times that gocron lists, and only while gocron calls Lock at those times, or queues
// those calls.
type tracker struct {
	config    *Config
	access    *backend.Access
	clock     *backend.NodeClock
	controls  *control.Follower
	reporter  *runs.Reporter
	scanner   *recovery.Scanner
	createdAt clock.Reading
	passes    passTimer

	// Set by start.
	list         JobList
	starter      Starter
	stopControls func()

	// Only passes use these.
	announcer     recovery.Announcer
	warnedOfClock bool

	mu   sync.Mutex // guards jobs, and the mutable fields of each trackedJob
	jobs map[Key]*trackedJob
}

func newTracker(config *Config, controls *control.Follower, reporter *runs.Reporter) *tracker {
	r := &tracker{config: config, access: &config.Access, clock: config.NodeClock,
		controls: controls, reporter: reporter, createdAt: config.Access.Clock.Now(),
		jobs: make(map[Key]*trackedJob)}
	r.scanner = recovery.NewScanner(recovery.Config{Access: config.Access, Clock: r.clock,
		Logger: r.access.Logger, OnWake: r.passes.wake})
	r.scanner.SetStart(r.createdAt)
	return r
}

// start follows the control records, and schedules the first pass.
func (r *tracker) start(list JobList, starter Starter) {
	r.list = list
	r.starter = starter
	r.stopControls = r.controls.Start(control.Host{HasJob: list.HasJob, Serve: r.serve})
	r.passes.after(firstPassDelay, r.pass)
}

// pass scans the jobs that are due for it, and sets a timer for the next pass. The passes stop when
// the scheduler is shut down or the client is closed.
func (r *tracker) pass() {
	jobs, alive := r.validJobs()
	if !alive {
		r.stopControls()
		r.reporter.Log.FlushMissed()
		return
	}
	ctx, cancel := r.untilClientCloses()
	defer cancel()
	r.update(jobs)
	r.clock.Correct()
	if !r.clock.Synced() {
		r.clock.Sync(ctx)
	}
	wait := recovery.MaxPassInterval
	if r.clock.Synced() { // a local clock that is ahead would close ticks within their Grace
		r.checkClock()
		r.verifyNewJobs()
		r.markQueuedJobs()
		wait = r.scanner.Pass(ctx, r.scannableJobs())
		stored := func() []*recovery.Job { return r.toAnnounce((*trackedJob).isStored) }
		r.announcer.AnnounceIfDue(ctx, stored)
		recovery.AnnounceNow(ctx, r.toAnnounce((*trackedJob).awaitsListing))
	}
	r.passes.after(wait, r.pass)
}

// validJobs is JobList.ValidJobs, but alive is also false once the client is closed.
func (r *tracker) validJobs() (jobs map[Key]Job, alive bool) {
	if notify.IsClosed(r.access.Done) {
		return nil, false
	}
	return r.list.ValidJobs()
}

// untilClientCloses returns a context that ends when the client starts closing.
func (r *tracker) untilClientCloses() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		select {
		case <-r.access.Done:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// update drops the jobs that were removed or have a new schedule, and starts to track new jobs.
func (r *tracker) update(jobs map[Key]Job) {
	r.mu.Lock()
	for key, t := range r.jobs {
		if j, ok := jobs[key]; ok && t.matches(j) {
			delete(jobs, key)
		} else {
			delete(r.jobs, key)
		}
	}
	r.mu.Unlock()
	for _, j := range jobs {
		// gocron lists no times before Start. If a tick is due, Lock will track the job.
		times, _ := gocronx.FindDue(j.Handle.NextRuns, r.access.Clock.Now().Time())
		if times.Due.IsZero() && !times.Next.IsZero() {
			r.track(j, times)
		}
	}
}

// track records gocron's list of a job's run times, which must not be empty.
func (r *tracker) track(j Job, times gocronx.RunTimes) *trackedJob {
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.jobs[j.Key]
	if t == nil || t.mismatch || !t.matches(j) {
		t = r.newTrackedJob(j, times)
		r.jobs[j.Key] = t
	}
	t.nextLock = times.Next
	if t.awaitsListing() {
		r.passes.wake()
	}
	return t
}

// find returns the tracked job with the given key, or nil.
func (r *tracker) find(key Key) *trackedJob {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.jobs[key]
}

// verifyNewJobs compares the Spec of each new job with the times that gocron has listed.
func (r *tracker) verifyNewJobs() {
	var unverified []*trackedJob
	r.mu.Lock()
	for _, t := range r.jobs {
		if !t.verified {
			unverified = append(unverified, t)
		}
	}
	r.mu.Unlock()
	now := r.access.Clock.Now().Time()
	for _, t := range unverified {
		beforeFirst := t.listed[0].Add(-spec.MinInterval / 2)
		times := t.Spec.PastTimes(beforeFirst, now).All()
		r.mu.Lock()
		t.verified = true
		agrees := slices.EqualFunc(t.listed, times[:min(len(times), len(t.listed))],
			func(a, b time.Time) bool { return a.UnixMilli() == b.UnixMilli() })
		t.mismatch = !agrees && !t.OnlyRecorded
		t.Added = r.createdAt // the job counts as added just before its first tick here
		t.Added.Mono += beforeFirst.Sub(r.clock.At(r.createdAt))
		r.mu.Unlock()
	}
}

// scannableJobs returns the verified jobs that gocron is known to fire.
func (r *tracker) scannableJobs() (jobs []*recovery.Job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.config.Now()
	for _, t := range r.jobs {
		fires := t.isWindingDown(now) || t.expectsLock(now) || t.host.waiting.Load() > 0
		if t.verified && !t.mismatch && fires {
			jobs = append(jobs, t.Job)
		}
	}
	return jobs
}

// toAnnounce returns the wanted jobs that gocron will fire again, and marks them as announced.
func (r *tracker) toAnnounce(wanted func(*trackedJob) bool) (jobs []*recovery.Job) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.config.Now()
	for _, t := range r.jobs {
		if t.expectsLock(now) && wanted(t) {
			t.announced = true
			jobs = append(jobs, t.Job)
		}
	}
	return jobs
}
