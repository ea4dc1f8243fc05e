package claim

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/quorum"
)

// The reasons why a claim fails. Package schedule exports and documents them.
var (
	ErrTickTaken     = errors.New("schedule: tick taken")
	ErrTickOverlap   = errors.New("schedule: tick skipped")
	ErrTickPaused    = errors.New("schedule: tick paused")
	ErrTickUndecided = errors.New("schedule: tick undecided")
	ErrTickTooEarly  = errors.New("schedule: tick too early")
	ErrTickTooLate   = errors.New("schedule: tick too late")
)

// TimeLayout is the format of a scheduled time, in UTC, in error messages.
const TimeLayout = "2006-01-02T15:04:05.000Z"

// An Error says why this replica does not run a tick.
type Error struct {
	Kind   error // one of the ErrTick values
	Job    string
	At     time.Time
	Detail string // optional
	Cause  error  // matches redlock.ErrHeld, redlock.ErrNoQuorum or redlock.ErrClosed
}

// OverlapDetail is the Detail of an Error for a tick that overlaps the previous run.
const OverlapDetail = "the previous run is still in progress"

func (e *Error) Error() string {
	detail := ""
	if e.Detail != "" {
		detail = " (" + e.Detail + ")"
	}
	return fmt.Sprintf("%v%s: %q at %s: %v", e.Kind, detail, e.Job,
		e.At.UTC().Format(TimeLayout), e.Cause)
}

// Unwrap returns Kind and Cause. ErrTickOverlap and ErrTickPaused also match ErrTickTaken.
func (e *Error) Unwrap() []error {
	if e.Kind == ErrTickOverlap || e.Kind == ErrTickPaused {
		return []error{e.Kind, ErrTickTaken, e.Cause}
	}
	return []error{e.Kind, e.Cause}
}

// RoundError returns an Error of the given kind whose cause is the outcome of a round.
func (c *Claimer) RoundError(kind error, t Tick, out quorum.Outcome, detail string) error {
	return &Error{Kind: kind, Job: c.Job, At: t.At, Detail: detail,
		Cause: c.Access.Error("tick", c.Job, out)}
}

// NoQuorumError returns an Error of the given kind for a step that did not get a majority.
func (c *Claimer) NoQuorumError(kind error, t Tick, f bridge.Failure, detail string) error {
	return &Error{Kind: kind, Job: c.Job, At: t.At, Detail: detail,
		Cause: c.Access.NoQuorum("tick", c.Job, f)}
}

// heldError returns an Error of the given kind for a tick that the given owner token has committed.
func (c *Claimer) heldError(kind error, t Tick, owner string) error {
	return &Error{Kind: kind, Job: c.Job, At: t.At, Cause: c.Access.Held("tick", c.Job, owner)}
}
