package schedule

import "time"

// A Tick is one instant of a job's schedule, or a run on request. Job and At identify it: the same
// instant is the same tick on every replica and in every time zone. Two instants that look the same
// on the clock, as in the night when daylight saving ends, are two ticks.
type Tick struct {
	Job     string
	At      time.Time // the scheduled instant, UTC; if Manual, the moment of the request
	Attempt int       // 1: the first run of this tick; see WithAttempts
	Token   uint64    // fencing token: grows from run to run of a job
	Missed  bool      // run late by WithCatchUp; only set if Attempt is 1, as any further one is late
	Manual  bool      // started by RunNow, and not by the schedule
}

// Overlap says what happens to a tick while a run of the same job is still under way on any
// replica.
type Overlap uint8

const (
	// OverlapSkip skips the tick for good: at most one run of a job at a time, on all replicas
	// together. Each run holds a lock, and its context ends when the lock is lost.
	OverlapSkip Overlap = iota
	// OverlapAllow runs it all the same, at the same time. So a run that is held up can begin after
	// one of a later tick, which has the larger Token.
	OverlapAllow
)
