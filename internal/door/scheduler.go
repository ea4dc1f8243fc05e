package door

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

	Now     func() time.Time // by the nodes' clocks, in the scheduler's location
	State   func() (started, shutDown bool)
	Job     func(name string) (Job, bool)
	RunNow  func(name string) error
	Request func(name string) Request
}

// A Job is how a job is set up on this replica.
type Job struct {
	Next     []time.Time // some of its next instants
	Grace    time.Duration
	Overlaps bool
	History  int // how many ticks stay on record
}

// A Request is how the last run on request went on this replica. The nodes have no record of it.
type Request struct {
	At    time.Time // zero: there was none
	Ended time.Time
	Ran   bool // if not, Err says why
	Took  time.Duration
	Err   error

	Succeeded time.Time // the end of the last that went well, which may be an earlier one
}
