package claim

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/control"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/roster"
)

// A Replica is what the Claimers of all jobs of one scheduler share.
type Replica struct {
	Access    *backend.Access
	Now       func() time.Time  // the clock that the schedule follows
	Window    *Window           // limits concurrent claims; see NewWindow
	Controls  *control.Follower // this replica's copy of the pauses; may be nil
	Abandoned Abandoned         // this replica's claims that did not start their tick

	// Abort is set only by a Scheduler. It stops finishCommit, which keeps claiming a tick after the
	// claim's own context was canceled.
	Abort context.Context
	// RunsHere is set only under NewScheduler, where a task can outlast its run lock. It returns
	// the Grant of this replica's run of the job, or nil; see acquireRunLock.
	RunsHere func(job string) *Grant
}

// SchedulerOptions are the settings that only the jobs of a Scheduler have. Under NewScheduler they
// are all zero, and a reader can skip the code that depends on them.
type SchedulerOptions struct {
	AllowOverlap  bool          // runs take no run lock
	WaitForRun    bool          // a tick that meets a run waits; see ErrTickWaits
	HasCheckpoint bool          // a database decides which ticks run; see ClaimOwed
	Offset        time.Duration // from WithSpread
	Rank          *roster.Job   // this replica's rank among its peers

	// PeriodLead is for a row whose Offset has changed on this replica. It takes a tick's scheduled
	// time, and returns how much earlier that tick was due under a former Offset; see
	// requireWholePeriod.
	PeriodLead func(at time.Time) time.Duration
	// Scheduled reports whether the job's schedule has a tick at a time; see requestOffset.
	Scheduled func(at time.Time) bool
}
