package ticklog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// A tickError can state its cause without the job and the time, which a line has as attributes.
type tickError interface {
	error
	Reason() string
}

// A briefError matches what its error matches, and has a shorter text.
type briefError struct {
	err  error
	text string
}

func (e briefError) Error() string { return e.text }
func (e briefError) Unwrap() error { return e.err }

// Reason returns the value of the attribute "reason" for a line about one job. An error that adds
// to the text of a tickError stays whole, because the addition may be a remedy.
func Reason(err error) error {
	if tick, ok := errors.AsType[tickError](err); ok && tick.Error() == err.Error() {
		err = briefError{err, tick.Reason()}
	}
	return safetext.Error(err)
}

// importance ranks the reasons of several ticks, of which a summary shows only one.
func importance(err error) int {
	switch {
	case errors.As(err, new(longRunError)):
		return 2
	case NamesNodes(err):
		return 1
	}
	return 0
}

// reasonOfMany is like Reason, for a summary. It also strips the name from a failed round.
func reasonOfMany(err error) error {
	if !NamesNodes(err) || errors.As(err, new(tickError)) {
		return Reason(err)
	}
	round, _ := errors.AsType[*redlock.RoundError](err)
	general := *round
	general.Name = ""
	return safetext.Error(&general)
}

// WithRefusals adds to a reason the error replies of the nodes in answer, which may be nil. The
// client logs each unavailable node, but not a full one, which still renews the lease.
func WithRefusals(reason, answer error) error {
	round, ok := errors.AsType[*redlock.RoundError](answer)
	if !ok {
		return reason
	}
	brief := *round
	brief.Name = ""
	brief.Errs = slices.DeleteFunc(slices.Clone(round.Errs), func(n *redlock.NodeError) bool {
		return !errors.As(n, new(interface{ RedisError() }))
	})
	if len(brief.Errs) == 0 {
		return reason
	}
	return fmt.Errorf("%w: %w", reason, &brief)
}
