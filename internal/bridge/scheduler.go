package bridge

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
)

// OpenScheduler returns the internals of a *schedule.Scheduler. If the scheduler is nil or was not
// created by schedule.New, the result has no Engine.
var OpenScheduler func(scheduler any) Scheduler

// RerunUnchanged is like schedule.Rerun, but refuses a paused job, and a tick that no longer has the
// given fencing token. After an error, mayStart means that the outcome is unknown.
var RerunUnchanged func(
	ctx context.Context, client any, job string, at time.Time, token uint64,
) (mayStart bool, err error)

// TriggerOnce is like schedule.Trigger, and returns Tick.At. While the nodes have a request with
// the same key, it waits for the answer to that request, and starts no further run. All calls with
// one key must have the same timeout.
var TriggerOnce func(ctx context.Context, client any, job, key string) (time.Time, error)

// StoredSchedule returns the schedule that a job's history describes.
var StoredSchedule func(ledger.JobHistory) Schedule

// A Schedule is a spec.Stored.
type Schedule interface {
	Next(after time.Time) time.Time
	Keeps(at time.Time) bool
}

// A Scheduler holds the internals of a scheduler that package status needs. None of its functions
// waits for a node.
type Scheduler struct {
	Access
	Client any           // the *redlock.Client
	Shared *atomic.Value // state shared by all handlers of the scheduler, for its lifetime

	Now    func() time.Time // by the nodes' clocks, in the scheduler's location
	State  func() (started, shutDown bool)
	Uptime func() time.Duration // since Start; 0 before Start
	Job    func(name string) (Job, bool)

	LocalNames    func() []string // of this replica's jobs, in no particular order
	QuorumFailure func(name string) QuorumFailure
	Timeout       func(name string) time.Duration         // of WithTimeout; 0 if there is none
	LongestRun    func(name string) (time.Duration, bool) // of the runs in progress on this replica

	SetBackFrom func() time.Time // see gocronx.Clock.SetBackFrom

	Slots    func() Slots
	SlotWait func(name string) (SlotWait, bool) // of the job's oldest tick that waits for a slot

	Source func() SourceStatus
	IsRow  func(name string) bool // this replica has the job from its source
	// SourceWait returns the newest tick that did not start here because the job's row could not be
	// read, or the zero time.
	SourceWait func(name string) time.Time
}

// Slots describes the limit on this replica's concurrent runs. Without a limit, only catch-up runs
// need slots.
type Slots struct {
	Limit   int           // of WithConcurrency, or gocron's limit; 0 if there is none
	InUse   int           // by runs, and by claims in progress
	Waiting int           // ticks, catch-up runs and further attempts
	Longest time.Duration // the longest wait in progress
}

// A SlotWait is a tick that waits for a slot on this replica.
type SlotWait struct {
	At     time.Time // its scheduled time
	Waited time.Duration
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

// A QuorumFailure is the last tick for which too few nodes voted. The nodes do not store it.
type QuorumFailure struct {
	At    time.Time
	Nodes []string // the nodes that did not vote
}

// A SourceStatus describes the source of a scheduler's jobs. It is zero if there is none. Its times
// are by the nodes' clocks. Its strings are short, but untrusted.
type SourceStatus struct {
	Enabled  bool
	Every    time.Duration // the interval between two loads
	LoadedAt time.Time     // the last successful load of all rows; zero if there was none
	Rows     int           // including the invalid ones

	Error        string // why the last load or the last lookup failed; empty if neither did
	FailingSince time.Time

	InvalidCount int
	Invalid      []InvalidRow // sorted by name; must not be modified

	SourceFindings
}

// SourceFindings lists the answers of a source that are well-formed but probably wrong.
type SourceFindings struct {
	Contradicted int    // rows that a lookup by name does not return as a load does
	Example      string // the name of one of them

	Vanished, RowsBefore int // 0 unless most rows have vanished at once
	VanishedAt           time.Time

	FutureSince map[string]time.Time // the rows whose Since is in the future
}

// An InvalidRow is a row of a source that does not run.
type InvalidRow struct {
	Name, Reason string
	Tags         []string
}
