package schedule

import "time"

// An Observer has functions that are called for the ticks of this replica, for metrics and logs.
// Fields may be nil. They are called synchronously and from several goroutines at once, so they
// must return quickly: Shutdown waits for Skipped, even when its context has ended. A
// panic in Started counts as one of the run; in the others it ends the process.
type Observer struct {
	Started func(TickEvent) // a run begins
	Ended   func(TickEvent) // a run has ended; Err: its error, its panic, or the loss of its lock
	Skipped func(TickEvent) // a tick is not run here; Err says why, see ErrTickTaken and the others

	// Missed: a tick was run by nobody, or its run has no end; Err matches ErrTickMissed or ErrTickLost.
	// Each such tick is told once, on one of the replicas: by an event of its own, or in Earlier of that
	// of a later one. It comes some time after Grace. Without this function there is a warning in the log.
	// It may take its time: only later calls for the same job wait for it, and Shutdown until its context ends.
	Missed func(TickEvent)
}

// A TickEvent is what happened to a tick.
type TickEvent struct {
	Tick  Tick          // Skipped: without a Token
	Votes int           // nodes that had granted the claim when it was won
	Claim time.Duration // Started, Ended: from the first message to the commit
	Late  time.Duration // Started, Ended: from the instant to the start of the run
	Took  time.Duration // Ended: of the run
	Err   error         // Ended, Skipped, Missed

	// Missed: how many earlier ticks of the job were missed or lost in the same way and have no event of
	// their own. Of a job with thousands of ticks in that time not all are counted.
	Earlier int
}

func (o *Observer) started(e TickEvent) {
	if o != nil && o.Started != nil {
		o.Started(e)
	}
}

func (o *Observer) ended(e TickEvent) {
	if o != nil && o.Ended != nil {
		o.Ended(e)
	}
}

func (o *Observer) skipped(e TickEvent) {
	if o != nil && o.Skipped != nil {
		o.Skipped(e)
	}
}
