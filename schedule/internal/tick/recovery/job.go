package recovery

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// A Host connects a Job to the Scheduler or Locker that owns it.
type Host interface {
	// Removed reports whether the job has been removed.
	Removed() bool
	// Running reports whether this replica has a run of the job in progress.
	Running() bool

	// BeginClaim reports whether the job may be claimed; it returns false during shutdown. After
	// it returns true, shutdown waits for the matching EndClaim. StartRun and Report are called
	// only between the two.
	BeginClaim() bool
	EndClaim()

	// StartRun runs a granted tick in a new goroutine. Afterwards it releases the grant's slot,
	// and calls Job.RunEnded.
	StartRun(g *claim.Grant)
	// Report reports ticks that this replica has closed as missed or lost. The caller holds the
	// claim lock, so Report must not block.
	Report(*Report)
	// Skipped reports a waiting tick that this replica has closed as skipped. It must not block.
	Skipped(at time.Time, err error)
	// Retire is called some time after the job's schedule has ended and all its ticks are closed.
	// The delay is retireDelay, or failedRetireDelay if the last tick did not succeed.
	Retire()
}

// A Gate keeps late runs within gocron's limit of concurrent jobs, if the application has its own
// gocron scheduler. A place is room for one run under that limit. A late run starts only once it
// has a place. Otherwise the run could wait for a place while it holds the run lock. Only scans
// call the methods of a Gate.
type Gate interface {
	// Reserve keeps a place for Host.StartRun, if gocron offers one, until release is called.
	Reserve() (release func())
	// Admits reports whether Reserve has got a place. If not, Admits asks gocron for a place, and
	// the job is scanned again when the place is ready. Further calls do not ask again until
	// Reserve has been called again.
	Admits() bool
}

// CatchUp says which missed ticks of a job are run late. The zero value means none.
type CatchUp struct {
	Last         int           // at most this many of the newest missed ticks
	Within       time.Duration // none older than this
	AfterRestart bool          // trust the data that restarted nodes have loaded
	AfterLoss    bool          // also run ticks after a loss of data; see dataloss.go
}

// A Job tracks the past ticks of one job, and resolves those that were missed or lost. Set the
// exported fields, and pass the Job to Scanner.Adopt. The exported methods may then be called
// concurrently with a scan, except where noted.
type Job struct {
	Scanner *Scanner // set by Adopt
	Host    Host
	Claimer *claim.Claimer
	Ticks   claim.Template
	Spec    *spec.Spec
	CatchUp CatchUp

	// Added is when this replica got the job.
	Added clock.Reading
	// Defined is when the application passed the job, if Added is just before its first tick instead.
	Defined clock.Reading
	// OwedSince, if not zero, makes scans check all ticks after this time, even if the nodes do not
	// know the job. It is for a one-time job that is added after its time, and is to be caught up.
	OwedSince time.Time
	// MaxRunTime is how long a run takes at most, or 0 if there is no limit.
	MaxRunTime time.Duration
	// Unaligned means that replicas start a tick at any time of its interval. Scans then check all
	// ticks after Added, even those from before the replica's start. Suppose that a replica with such
	// an hourly job starts at 01:20. Its first tick can have an At of 01:00. Added is then just
	// before 01:00, so that scans check that tick.
	Unaligned bool
	// Phase is how long after its At each tick is due, if an Unaligned job has a start time.
	Phase time.Duration
	// NotBefore is the job's start time or first known tick, if Spec has earlier ticks.
	NotBefore time.Time
	// OnlyRecorded means that no tick counts as missed. Lost runs are still reported.
	OnlyRecorded bool
	// MemoryKey distinguishes jobs of one name that are scanned side by side. It is usually empty.
	MemoryKey string
	// Gate, if not nil, must admit each late run.
	Gate Gate
	// QueuedFrom, if not zero, is the oldest tick that waits in the queue of the application's
	// gocron scheduler. The on-time claim of that tick is still to come. The code that calls
	// Scanner.Pass may change this field between two passes.
	QueuedFrom time.Time
	// AnnounceOnly means that the job is never scanned, because a checkpoint tracks its ticks.
	AnnounceOnly bool
	// Row is nil unless the job comes from a source.
	Row *Row

	// Set by Adopt.
	name     string
	policy   policy
	access   *backend.Access
	rank     *roster.Job
	controls *control.Follower

	*memory
	announced announcements
	slot      *slots.Slot // for the next late run; may be queued or nil; only passes use it
	reloaded  bool        // an earlier Job has had the memory
	resumed   bool        // a pass has called resume

	firstAdded     clock.Reading // Added of the first Job with this schedule; zero in that first Job
	leftToWatchers bool          // see LeftToWatchers
	ownIsStored    bool          // see HasStoredOwnSchedule

	unfired   atomic.Pointer[unfiredTick] // see Unfired; may be nil
	unstarted atomic.Int64                // see Unstarted; the ID of a tick, or 0
}

// belongsToScheduler reports whether the job has the options of a Scheduler, and not those of
// gocron. Only a job of the application's own gocron has a Gate.
func (j *Job) belongsToScheduler() bool { return j.Gate == nil }

// Claiming records that an on-time claim of the tick at the given time is in progress. When the
// claim has ended, the caller must first call Claimed, and then the returned function.
//
// A catch-up run waits for the claim (view.awaitsNewestTick). If the nodes have lost the tick's
// data, the decision about the tick waits too (decideAfterDataLoss). Waiting until the end of Grace
// would not be enough. A claim may measure Grace by this machine's clock, and can then still be in
// progress when the scans consider Grace to be over.
func (j *Job) Claiming(at time.Time) (done func()) { return j.local.addClaim(at.UnixMilli()) }

// Claimed records the result of an on-time claim of the tick at the given time. If the claim has
// failed with an error other than claim.ErrTickTaken, the tick may not have run on any replica. The
// job is then scanned in the next pass.
func (j *Job) Claimed(at time.Time, err error) {
	decided := err == nil || errors.Is(err, claim.ErrTickTaken)
	if errors.Is(err, claim.ErrTickWaits) {
		j.waited.add(at.UnixMilli())
		defer j.ScanSoon() // the run that the tick has met may have ended already
	}
	if !decided {
		j.local.addUnresolved(at)
		j.scanInNextPass()
	}
	j.local.trackQuarantine(at, decided, err)
}

// ScanSoon makes the Scanner scan the job at once. It does not block.
func (j *Job) ScanSoon() {
	j.scanInNextPass()
	j.Scanner.Wake()
}

// AttemptStarted records in memory that this replica has started a repeatable run: a run of a job
// that allows several attempts. If the run is interrupted and the nodes lose their data, this may
// be the only evidence of the run.
func (j *Job) AttemptStarted(at time.Time, attempt int) {
	j.local.addUnresolved(at)
	if j.policy.catchUp.AfterLoss {
		j.starts.raise(at.UnixMilli(), attempt)
	}
}

// AttemptFinished records that a repeatable run has ended without being interrupted.
func (j *Job) AttemptFinished(at time.Time) {
	j.local.removeUnresolved(at)
	j.starts.close(at.UnixMilli())
}

// Unstarted returns the newest tick that the last scan found at least 30 s old (MaxDefaultGrace)
// and not started by any replica, while no run of the job was in progress. It returns the zero time
// if there is none. Such a tick is not reported yet, because the job has a longer Grace. The tick
// may still be waiting in the queue of another replica's gocron.
func (j *Job) Unstarted() time.Time {
	if id := j.unstarted.Load(); id != 0 {
		return time.UnixMilli(id)
	}
	return time.Time{}
}

// HasStoredOwnSchedule reports whether the last scan has found this Job's schedule on most nodes.
// It must not be called during a pass.
func (j *Job) HasStoredOwnSchedule() bool { return j.ownIsStored }
