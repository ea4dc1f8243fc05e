// Package bridge gives other packages of this module access to parts of redlock that are not public.
// redlocktest needs it to make clients over nodes in memory; the scheduler and tests need the
// engine behind a client. redlock sets the variables when it is initialised.
package bridge

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
)

// NewClient makes a *redlock.Client that uses these nodes and this clock. It ignores the Addrs and
// Clients of the redlock.Config.
var NewClient func(config any, nodes []quorum.Node, clk clock.Clock) (any, error)

// NewLooker is like redlock.New, but the method Nodes of this client writes nothing on the nodes.
// Admit still works.
var NewLooker func(config any) (any, error)

// RunLock begins the name of the lock that a job's runs hold. The name of the job follows.
const RunLock = "ql:run:"

// InspectRun is the method Inspect of a *redlock.Client for the RunLock of a job. It always returns
// a redlock.Status.
var InspectRun func(ctx context.Context, client any, job string) (any, error)

// Engine returns the engine of a *redlock.Client.
var Engine func(client any) *quorum.Engine

// Open returns access to a *redlock.Client. If the client is nil, or New did not make it, the
// Access is zero and has no Engine.
var Open func(client any) Access

// An Access has what the scheduler needs of a client beyond its public methods.
type Access struct {
	Engine      *quorum.Engine
	Clock       clock.Clock
	Logger      *slog.Logger
	Identity    string
	NodeTimeout time.Duration
	TTL, MaxTTL time.Duration
	DriftFactor float64
	Done        <-chan struct{} // closed when the client is being closed

	// Lock is TryLock, or with wait Lock, for names that begin with "ql:". It returns a
	// *redlock.Lock; options are redlock.LockOptions.
	Lock func(ctx context.Context, name string, wait bool, options ...any) (any, error)

	// Waiting returns the last answer of the nodes to a call of Lock that still waits for the name,
	// or nil if there is none.
	Waiting func(name string) error

	// Hold returns the engine's view of a *redlock.Lock.
	Hold func(lock any) *quorum.Hold

	// Error makes a *redlock.RoundError for an attempt that was not won.
	Error func(op, name string, out quorum.Outcome) error

	// HoldError makes a *redlock.RoundError for a lock that could not be confirmed. kind is the
	// sentinel that it matches.
	HoldError func(op, name string, kind error, c quorum.Confirmation) error
}

// ReadError returns an error if too few nodes have answered a question about what they have on
// record. errs are the errors of the others, and err is why nobody was waited for any more, if that
// is so.
func (a Access) ReadError(op, name string, errs []quorum.NodeErr, err error) error {
	select {
	case <-a.Done:
		err = quorum.ErrStopped
	default:
	}
	answered := a.Engine.Nodes() - len(errs)
	if err == nil && answered >= a.Engine.Quorum() {
		return nil
	}
	return a.Error(op, name,
		quorum.Outcome{Verdict: quorum.NoQuorum, Votes: answered, Errs: errs, Err: err})
}
