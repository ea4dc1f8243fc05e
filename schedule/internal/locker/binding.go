package locker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/ticklog"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

const (
	// maxJobListAge is how old the cached job list may be when Lock is called. It is less than the
	// shortest interval, so the first tick after an Update uses the new schedule. Jobs that are due
	// at the same time share one reload.
	maxJobListAge = 50 * time.Millisecond
	// LongInterval is the interval from which Bind warns that a deploy or a restart can cost a
	// run. With a shorter interval, the next run follows soon.
	LongInterval = time.Hour
)

// rebindAdvice is for a program that uses a bound Locker with a second scheduler.
const rebindAdvice = "create each scheduler with Locker.NewScheduler, or call NewLocker for each"

// A binding caches the jobs of the gocron scheduler that a Locker is bound to.
type binding struct {
	access     backend.Access
	grace      time.Duration
	history    int
	newClaimer func(job string) *claim.Claimer

	mu        sync.Mutex       // guards the fields below
	scheduler gocron.Scheduler // nil before Bind
	cronZone  *time.Location   // see Policy.CronZone
	jobs      map[string]Job
	loadedAt  time.Time
	reloading chan struct{} // closed when the current reload ends; nil if there is none
	shutDown  bool          // the scheduler has been shut down
}

// errBoundShutDown is the error of a call from a scheduler that has replaced the bound one.
var errBoundShutDown = validate.Errorf("the scheduler that the locker is bound to is shut down;"+
	" if you have replaced it, %s", rebindAdvice)

func (b *binding) isBound() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.scheduler != nil
}

// bind binds to s, unless one of its jobs is invalid. It returns the result of load.
func (b *binding) bind(s gocron.Scheduler, jobs []gocron.Job) (long []string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.scheduler != nil {
		return nil, validate.Errorf("the locker is already bound: %s", rebindAdvice)
	}
	b.cronZone = spec.ZoneOfCrontabs(gocronx.LocationOf(s))
	long = b.load(jobs)
	var errs []error
	for name, j := range b.jobs {
		if j.err != nil {
			errs = append(errs, fmt.Errorf("job %s: %w", validate.QuotedName(name), j.err))
		}
	}
	if len(errs) > 0 {
		b.jobs = nil
		slices.SortFunc(errs, func(a, b error) int { return strings.Compare(a.Error(), b.Error()) })
		return nil, fmt.Errorf("%w\nIf such a job has gocron.WithDisabledDistributedJobLocker or a"+
			" locker of its own, add it after Bind", errors.Join(errs...))
	}
	b.scheduler = s
	return long, nil
}

// load replaces the cached jobs. It returns the jobs that have a long interval for the first time.
// b.mu must be held.
func (b *binding) load(jobs []gocron.Job) (long []string) {
	old := b.jobs
	b.jobs = make(map[string]Job)
	b.loadedAt = time.Now()
	for _, gocronJob := range jobs {
		name := gocronJob.Name()
		if duplicate, ok := b.jobs[name]; ok {
			duplicate.err = validate.Errorf(
				"two jobs share this name: set unique names with gocron.WithName")
			b.jobs[name] = duplicate
			continue
		}
		j, known := old[name]
		if !known {
			j.Key = Key{Name: name}
			j.policy.Grace = b.grace
			j.policy.CronZone = b.cronZone
			j.history = b.history
			j.claimer = b.newClaimer(name)
			j.cached = new(cachedTimes)
		}
		previous := j.policy.Interval
		j.Handle = gocronJob
		j.schedule = gocronJob.Schedule()
		j.policy.Interval, j.err = IntervalOf(j.schedule)
		b.jobs[name] = j
		if j.policy.Interval >= LongInterval && previous < LongInterval {
			shown := safetext.Text(safetext.Shorten(name, redlock.MaxNameLen))
			long = append(long, fmt.Sprintf("%s every %v", shown, j.policy.Interval))
		}
	}
	return long
}

// warnOfLongIntervals logs the jobs that load has returned. b.mu must not be held, because a logger
// may block.
//
// gocron counts an interval from the start of each replica. The Locker divides time into intervals
// since the Unix epoch, and allows one run in each, on the replica whose timer fires first. So an
// hourly job that is due at 12:50 loses that run in two cases:
//
//   - A deploy at 12:40 restarts the timers, and moves the run to 13:40.
//   - A single Redis restarts at 12:10. A run needs most nodes to have kept their data since its
//     interval began.
func (b *binding) warnOfLongIntervals(long []string) {
	if len(long) == 0 {
		return
	}
	b.access.Logger.Warn("schedule: interval jobs miss a run if Redis restarts during"+
		" the interval, or if a deploy restarts it; use Locker.NewScheduler, gocron.DailyJob, or"+
		" a crontab without @every",
		"jobs", len(long), "names", long[:min(len(long), ticklog.MaxNames)])
}

// find returns the job with the given name. It first reloads the jobs if the name is unknown, or
// the cache is too old.
func (b *binding) find(ctx context.Context, name string) (Job, error) {
	b.mu.Lock()
	j, found := b.jobs[name]
	if found && time.Since(b.loadedAt) <= maxJobListAge {
		b.mu.Unlock()
		return j, j.err
	}
	reloaded := b.startReload()
	b.mu.Unlock()
	return b.findAfter(ctx, reloaded, name)
}

// reloadAndFind is like find, but always reloads the jobs.
func (b *binding) reloadAndFind(ctx context.Context, name string) (Job, error) {
	b.mu.Lock()
	reloaded := b.startReload()
	b.mu.Unlock()
	return b.findAfter(ctx, reloaded, name)
}

// findAfter waits for a reload, and returns the job with the given name.
func (b *binding) findAfter(
	ctx context.Context, reloaded <-chan struct{}, name string,
) (Job, error) {
	select {
	case <-reloaded:
	case <-ctx.Done():
		return Job{}, ctx.Err()
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	j, found := b.jobs[name]
	switch {
	case ctx.Err() != nil:
		return Job{}, ctx.Err()
	case b.shutDown:
		return Job{}, errBoundShutDown
	case !found:
		return Job{}, validate.Errorf("the scheduler that the locker is bound to has no such job;"+
			" if you have several, %s", rebindAdvice)
	}
	return j, j.err
}

// findDue returns the job with the given name, and its run times.
func (b *binding) findDue(
	ctx context.Context, name string, now func() time.Time,
) (j Job, times gocronx.RunTimes, err error) {
	if j, err = b.find(ctx, name); err != nil {
		return j, times, err
	}
	times, err = j.DueTimes(ctx, now)
	if !errors.Is(err, gocron.ErrJobNotFound) {
		return j, times, err
	}
	// The job was removed, and may have been added again.
	if j, err = b.reloadAndFind(ctx, name); err != nil {
		return j, times, err
	}
	times, err = j.DueTimes(ctx, now)
	return j, times, err
}

// HasJob implements JobList.
func (b *binding) HasJob(ctx context.Context, name string) bool {
	_, err := b.find(ctx, name)
	return err == nil
}

// Retire implements JobList. The user owns the scheduler, so its jobs stay.
func (*binding) Retire(Key) {}

// ValidJobs implements JobList. It reloads the jobs.
func (b *binding) ValidJobs() (jobs map[Key]Job, alive bool) {
	b.mu.Lock()
	done := b.startReload()
	b.mu.Unlock()
	<-done
	b.mu.Lock()
	defer b.mu.Unlock()
	jobs = make(map[Key]Job)
	for name, j := range b.jobs {
		if j.err == nil && validate.JobName(name) == nil {
			jobs[j.Key] = j
		}
	}
	return jobs, !b.shutDown
}

// startReload starts to reload the jobs, unless a reload is in progress, and returns a channel that
// is closed when it ends. The reload runs in its own goroutine, because the scheduler may be
// waiting for the call of Lock that needs it. b.mu must be held.
func (b *binding) startReload() <-chan struct{} {
	if b.reloading == nil {
		done := make(chan struct{})
		b.reloading = done
		go func() {
			jobs := b.scheduler.Jobs() // nil after the scheduler's Shutdown
			var long []string
			b.mu.Lock()
			if jobs != nil {
				long = b.load(jobs)
			}
			b.reloading = nil
			b.shutDown = jobs == nil
			close(done)
			b.mu.Unlock()
			b.warnOfLongIntervals(long)
		}()
	}
	return b.reloading
}
