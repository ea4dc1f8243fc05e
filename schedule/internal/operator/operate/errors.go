package operate

import (
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// Package schedule documents these errors.
var (
	ErrUnknownJob  = errors.New("schedule: unknown job")
	ErrUnknownTick = errors.New("schedule: tick is not in the history")
	ErrNotStarted  = errors.New("schedule: no replica started the run")
	ErrJobPaused   = errors.New("schedule: job is paused")
)

// A TakenError says why a request was refused. It matches Kind, claim.ErrTickTaken and
// redlock.ErrHeld.
type TakenError struct {
	Kind error
	Text string
}

func (e TakenError) Error() string { return e.Text }

func (e TakenError) Unwrap() []error { return []error{e.Kind, claim.ErrTickTaken, redlock.ErrHeld} }

// Error adds the action and the job's name to err, unless err is nil.
func Error(op, job string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("schedule: %s %s: %w", op, validate.QuotedName(job), err)
}

// OutcomeUnknown adds to err that the action may still take effect.
func OutcomeUnknown(err error) error {
	return fmt.Errorf("outcome unknown; check the job's history before you retry: %w", err)
}
