package schedule

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// learnEvery is how old what is known of a scheduler's jobs may be when Lock is called, before it
// is looked at again. It is shorter than the shortest interval: the first tick after an Update is
// judged by the new schedule. All jobs that are due at one moment share one look.
const learnEvery = 50 * time.Millisecond

// longInterval is from which interval on a run that a restart of the nodes costs is worth a
// warning. With a shorter one the next run comes soon.
const longInterval = time.Hour

// A boundJob is what a bound Locker knows of one job.
type boundJob struct {
	claimer *claimer

	// These change, under Locker.mu, when the scheduler's jobs are looked at again.
	job      gocron.Job
	shown    gocron.JobSchedule
	interval time.Duration // ticks are named by the interval in which they lie; 0: by their instant
	fault    error         // why it has no ticks

	mu    sync.Mutex  // guards below
	known []time.Time // the instants that were last read
}

// Bind tells the locker which scheduler it is in, so that it knows the instants of the ticks. Call
// it once, before the scheduler starts, and not from within a job. Jobs may be added later.
//
// Errors match redlock.ErrInvalid; the locker is then not bound. It had been bound before, or there
// are jobs that share a name, have random intervals, or have instants less than 100 ms apart.
//
// A warning names the DurationJobs with an interval of an hour or more. Each replica counts their
// instants from its own start, so a tick is named by the interval in which it lies, and most nodes
// have to remember since the start of that interval that nobody has run it. If most of them
// restarted meanwhile, it is not run: with a single Redis that restarts each night, a daily
// DurationJob may never run. gocron.DailyJob does.
func (l *Locker) Bind(s gocron.Scheduler) error {
	if s == nil {
		return fmt.Errorf("schedule: Bind: %w", invalid("the scheduler is nil"))
	}
	jobs := s.Jobs()
	long, err := l.bind(s, jobs)
	if err != nil {
		return fmt.Errorf("schedule: Bind: %w", err)
	}
	l.warnOfRestarts(long)
	time.AfterFunc(leastLook, l.lookout.watch)
	return nil
}

// bind is Bind for these jobs. It returns what learn does.
func (l *Locker) bind(s gocron.Scheduler, jobs []gocron.Job) (long []string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.scheduler != nil {
		return nil, invalid("the locker is bound already")
	}
	long = l.learn(jobs)
	var faults []error
	for name, b := range l.jobs {
		if b.fault != nil {
			faults = append(faults, fmt.Errorf("job %q: %w", name, b.fault))
		}
	}
	if len(faults) > 0 {
		l.jobs = nil
		slices.SortFunc(faults, func(a, b error) int {
			return slices.Compare([]byte(a.Error()), []byte(b.Error()))
		})
		return nil, errors.Join(faults...)
	}
	l.scheduler = s
	return long, nil
}

// warnOfRestarts names jobs of which a restart costs a run. Called without l.mu, because a logger
// may take its time.
func (l *Locker) warnOfRestarts(long []string) {
	if len(long) == 0 {
		return
	}
	l.access.Logger.Warn("schedule: the instants of these jobs are counted from each replica's start."+
		" A restart of most nodes between the start of an interval and its run costs that run."+
		" Use gocron.DailyJob, a crontab without @every, or schedule.New: their instants are the same"+
		" on all replicas",
		"jobs", len(long), "names", long[:min(len(long), mostNamed)])
}

// learn takes note of a scheduler's jobs. It returns those that warnOfRestarts has to name: they
// are new, or have a long interval only now. Called with l.mu held.
func (l *Locker) learn(jobs []gocron.Job) (long []string) {
	old := l.jobs
	l.jobs, l.learned = make(map[string]*boundJob), time.Now()
	for _, j := range jobs {
		name := j.Name()
		if twice := l.jobs[name]; twice != nil {
			twice.fault = invalid("two jobs share this name: give each its own by gocron.WithName")
			continue
		}
		b := old[name]
		if b == nil {
			b = &boundJob{claimer: &claimer{access: l.access, job: name, now: l.now,
				turns: l.turns}}
		}
		before := b.interval
		b.job, b.shown = j, j.Schedule()
		b.interval, b.fault = intervalOf(b.shown)
		l.jobs[name] = b
		if b.interval >= longInterval && before < longInterval {
			long = append(long, fmt.Sprintf("%s every %v", safetext.Text(name), b.interval))
		}
	}
	return long
}

// intervalOf returns the interval of a job, or 0 if it has none.
func intervalOf(schedule gocron.JobSchedule) (time.Duration, error) {
	var interval time.Duration
	switch s := schedule.(type) {
	case gocron.DurationRandomJobSchedule:
		return 0, invalid("a random interval: each replica draws its own instants")
	case gocron.DurationJobSchedule:
		interval = s.Duration
	case gocron.CronJobSchedule:
		every, ok := spec.EveryInterval(s.Crontab)
		if !ok {
			return 0, nil
		}
		interval = every
	case gocron.OneTimeJobSchedule:
		return 0, spec.CheckSpacing(s.StartAt)
	default:
		return 0, nil
	}
	if interval < spec.MinInterval {
		return 0, invalid("an interval of %v: at least %v", interval, spec.MinInterval)
	}
	return interval, nil
}

// A snapshot is a boundJob at one moment.
type snapshot struct {
	*boundJob
	job      gocron.Job
	shown    gocron.JobSchedule
	interval time.Duration
}

// lookUp finds a job by its name. It reads the scheduler's jobs again if the job is not known, if
// they were last read too long ago, or if anew is true. That happens on another goroutine, because
// the scheduler may be waiting for Lock, which calls this.
func (l *Locker) lookUp(ctx context.Context, name string, anew bool) (snapshot, error) {
	for asked := false; ; asked = true {
		l.mu.Lock()
		b := l.jobs[name]
		switch known := !anew && time.Since(l.learned) <= learnEvery; {
		case b != nil && (known || asked):
			defer l.mu.Unlock()
			return snapshot{b, b.job, b.shown, b.interval}, b.fault
		case asked:
			l.mu.Unlock()
			return snapshot{}, invalid("the scheduler that the locker is bound to has no such job")
		}
		learning := l.startLearning()
		l.mu.Unlock()
		select {
		case <-learning:
		case <-ctx.Done():
			return snapshot{}, ctx.Err()
		}
	}
}

// current reads the scheduler's jobs, and returns those that have ticks. alive is false once the
// scheduler is shut down or the client is closed.
func (l *Locker) current() (jobs map[string]snapshot, alive bool) {
	select {
	case <-l.access.Done:
		return nil, false
	default:
	}
	l.mu.Lock()
	learning := l.startLearning()
	l.mu.Unlock()
	<-learning
	l.mu.Lock()
	defer l.mu.Unlock()
	jobs = make(map[string]snapshot)
	for name, b := range l.jobs {
		if b.fault == nil && checkJobName(name) == nil {
			jobs[name] = snapshot{b, b.job, b.shown, b.interval}
		}
	}
	return jobs, !l.shutDown
}

// startLearning begins to read the scheduler's jobs, unless that is under way. Called with l.mu
// held.
func (l *Locker) startLearning() <-chan struct{} {
	if l.learning == nil {
		done := make(chan struct{})
		l.learning = done
		go func() {
			jobs := l.scheduler.Jobs() // nil after its Shutdown
			var long []string
			l.mu.Lock()
			if jobs != nil {
				long = l.learn(jobs)
			}
			l.learning, l.shutDown = nil, jobs == nil
			close(done)
			l.mu.Unlock()
			l.warnOfRestarts(long)
		}()
	}
	return l.learning
}

// find returns the instant that is due. A run on request clears gocron's list, which can then be
// empty just when a tick is due. So it also uses the list that was read before.
func (s snapshot) find(ctx context.Context, now func() time.Time) (gocronx.RunTimes, error) {
	f, err := gocronx.AwaitDue(ctx, s.job.NextRuns, now)
	if err != nil {
		return f, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.Empty() {
		return gocronx.Split(s.known, now()), nil
	}
	s.known = slices.Clone(f.All)
	return f, nil
}
