package bridge

import (
	"sync/atomic"
	"time"
)

// OpenScheduler returns access to a *schedule.Scheduler. If that is nil, or New did not make it, the
// result has no Engine. Package schedule sets it when it is initialised.
var OpenScheduler func(scheduler any) Scheduler

// A Scheduler has what package status needs of one beyond its public methods. None of the functions
// waits for a node.
type Scheduler struct {
	Access
	Shared *atomic.Value // what all handlers of the scheduler have in common; it lives as long

	Now    func() time.Time // by the nodes' clocks, in the scheduler's location
	State  func() (started, shutDown bool)
	Uptime func() time.Duration // since Start; 0 before
	Job    func(name string) (Job, bool)
	RunNow func(name string) error
	Memory func(name string) Memory
}

// A Job is how a job is set up on this replica.
type Job struct {
	Next     []time.Time // some of its next instants
	Grace    time.Duration
	Overlaps bool
	Attempts int
	CatchUp  int // how many missed ticks are run late
	History  int // how many ticks stay on record
}

// A Memory is what this replica knows of a job and the nodes do not.
type Memory struct {
	Request   Request
	Succeeded time.Time // the end of the last run on request that went well
	Refusal   Refusal
}

// A Request is how the last run on request went.
type Request struct {
	At, Ended time.Time // zero: there was none
	Ran       bool      // if not, Err says why
	Took      time.Duration
	Err       error
}

// A Refusal is the last tick for which too few nodes gave a vote.
type Refusal struct {
	At    time.Time
	Nodes []string // that gave none
}
