package schedule

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
)

// Why a tick is not run here. Each also matches either redlock.ErrHeld (another replica has it) or
// redlock.ErrNoQuorum (it could not be decided); or redlock.ErrClosed, if the client is closed.
// Each holds a *redlock.RoundError that says who has the tick, or which nodes gave no vote.
var (
	// ErrTickTaken: another replica runs the tick or has run it, or it was skipped because the run
	// before was still under way. A majority of the nodes has this on record. Matches
	// redlock.ErrHeld.
	ErrTickTaken = errors.New("schedule: tick taken")

	// ErrTickOverlap: nobody runs the tick, because a run of the job is still under way. Only the
	// replica that put this on record says so; the others say ErrTickTaken, which this matches,
	// too. If it happens often, runs take longer than the job's interval. It is also what comes of a
	// RunNow during a run.
	ErrTickOverlap = errors.New("schedule: tick passed over")

	// ErrTickUndecided: it could not be found out in time whether another replica has run the tick,
	// so it is not run here. Too few nodes answered, another replica had claimed the tick and then
	// neither committed nor gave up, or too many other ticks came first. Or this replica won the
	// tick, then stood still, and a later run may have begun meanwhile. Matches redlock.ErrNoQuorum
	// or redlock.ErrClosed.
	ErrTickUndecided = errors.New("schedule: tick undecided")

	// ErrTickTooEarly: this replica's clock is ahead. By the nodes' clocks the tick is not due yet,
	// and it will not be before this replica's clock shows the job's next one. Matches
	// redlock.ErrNoQuorum.
	ErrTickTooEarly = errors.New("schedule: tick too early")

	// ErrTickTooLate: by the clocks of a majority of the nodes, the Grace of the tick is over.
	// Matches redlock.ErrNoQuorum.
	ErrTickTooLate = errors.New("schedule: tick too late")
)

// Why Observer.Missed is called.
var (
	// ErrTickMissed: nobody ran the tick, and nobody will. It can be run by hand, with RunNow.
	ErrTickMissed = errors.New("schedule: tick missed")

	// ErrTickLost: a replica had the tick, and the end of its run is not on record: it died, stood still,
	// or was cut off from the nodes, and no attempt is left. Or most nodes have restarted since it was due,
	// and cannot say whether it ran. Nobody runs it again. Look how far it came before you do.
	ErrTickLost = errors.New("schedule: tick lost")
)

// Causes of ended contexts, and errors of calls.
var (
	errShutDown error = shutDownError{}
	// errTooSoon: gocron can call before WithStartAt. It does so if that time had passed by the
	// clock when the job was added, and for some times of day that do not exist in a night in
	// spring.
	errTooSoon  = errors.New("schedule: an instant before WithStartAt; it is no tick")
	errNoGrant  = errors.New("schedule: a run without a claim; it is not run")
	errNotBegun = errors.New("schedule: gocron did not begin the run")
	errExited   = errors.New("schedule: run ended its goroutine by runtime.Goexit")
	errLeft     = errors.New("schedule: run was still under way at the end of Shutdown")
)

// A shutDownError matches redlock.ErrClosed, but does not say that the client is closed: it is open.
type shutDownError struct{}

func (shutDownError) Error() string { return "schedule: the scheduler was shut down" }
func (shutDownError) Unwrap() error { return redlock.ErrClosed }

// A tickError is why a tick is not run.
type tickError struct {
	kind  error // one of the sentinels above
	job   string
	at    time.Time
	why   string // "": the cause says it all
	cause error  // matches redlock.ErrHeld or redlock.ErrNoQuorum
}

func (e *tickError) Error() string {
	why := ""
	if e.why != "" {
		why = " (" + e.why + ")"
	}
	return fmt.Sprintf("%v%s: %q at %s: %v", e.kind, why, e.job,
		e.at.UTC().Format("2006-01-02T15:04:05.000Z"), e.cause)
}

// Unwrap returns the errors that this one matches.
func (e *tickError) Unwrap() []error {
	if e.kind == ErrTickOverlap {
		return []error{e.kind, ErrTickTaken, e.cause}
	}
	return []error{e.kind, e.cause}
}

// invalid makes the error for a refused argument.
func invalid(format string, args ...any) error {
	return gocronx.Invalid(format, args...)
}
