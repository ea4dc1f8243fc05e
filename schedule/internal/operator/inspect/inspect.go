package inspect

import (
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/database/source"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/bulk"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// A Scheduler holds the internals of a scheduler that package status needs.
type Scheduler struct {
	View
	backend.Access
	Client *redlock.Client

	// All handlers of the scheduler share this state.
	Cache         *Cache
	ConfirmedRuns operate.ConfirmedRuns
	Batches       bulk.Batches
}

// A View shows what a replica knows by itself. None of its methods waits for a node.
type View interface {
	Now() time.Time // by the nodes' clocks, in the scheduler's location
	State() (started, shutDown bool)
	Uptime() time.Duration  // since Start; 0 before Start
	SetBackFrom() time.Time // see backend.NodeClock.SetBackFrom

	Job(name string) (Job, bool)
	IsOneTime(name string) bool
	Obstacles(name string) Obstacles
	QuorumFailure(name string) claim.QuorumFailure
	Timeout(name string) time.Duration            // of WithTimeout; 0 if there is none
	LongestRun(name string) (time.Duration, bool) // of the runs in progress on this replica
	KnowsOwed(name string) bool                   // false until the job's checkpoint is loaded

	Slots() slots.Status
	SlotWait(name string) (time.Time, bool) // of the job's oldest tick that waits for a slot

	Source() source.Status
	IsRow(name string) bool // this replica has the job from its source
	// SourceWait returns the newest tick that did not start here because the job's row could not be
	// read, or the zero time.
	SourceWait(name string) time.Time
}

// Obstacles says what a job of Locker.NewScheduler cannot do. It is zero for any other job.
type Obstacles struct {
	Stopped bool // its scheduler is not running on this replica, or its context has ended
	Queued  bool // a tick waits in gocron's queue on this replica

	OnlyOwnTicks bool // it reruns no tick of a former schedule

	// Unaligned means that its ticks need not start at their scheduled times. If a job runs every
	// hour from a start time of 00:30, its tick of 03:00 is due at 03:30.
	Unaligned bool

	// Unstarted is a tick that this replica cannot start, and that is still within a long Grace. It
	// is usually zero.
	Unstarted time.Time

	// Each of these says why the action cannot work and what to do, or is nil.
	Trigger, Rerun, Cancel error
}

// A Job is the configuration of a job on this replica.
type Job struct {
	Next     []time.Time // its next few scheduled times
	Grace    time.Duration
	Overlaps bool
	Waits    bool // OverlapWait
	Attempts int
	CatchUp  int // how many missed ticks are caught up
	History  int // how many ticks the nodes keep
}
