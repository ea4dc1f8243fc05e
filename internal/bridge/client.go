// Package bridge answers one question: how do other packages of this module reach the unexported
// parts of redlock and schedule?
//
// Those two packages set the function variables below during initialization. redlocktest uses them
// to create clients on in-memory nodes. The scheduler, the status page, the command and tests use
// them to reach the engine behind a client. Values have the type any where the real type would
// cause an import cycle.
package bridge

import (
	"context"
	"log/slog"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// NewClient returns a *redlock.Client that uses the given nodes and clock. It ignores Addrs and
// Clients in the redlock.Config.
var NewClient func(config any, nodes []redisnode.Node, clk clock.Clock) (any, error)

// NewReadOnlyClient is like redlock.New, but the client's Nodes method writes nothing to the nodes.
// Admit still works.
var NewReadOnlyClient func(config any) (any, error)

// InspectRun is like redlock.Client.Inspect, for the run lock of a job. It always returns a
// redlock.Status.
var InspectRun func(ctx context.Context, client any, job string) (any, error)

// Open returns the internals of a *redlock.Client. If the client is nil or was not created by
// redlock.New, the Access is zero and has no Engine.
var Open func(client any) Access

// An Access holds the internals of a client that other packages need.
type Access struct {
	Engine      *quorum.Engine
	Clock       clock.Clock
	Logger      *slog.Logger
	Identity    string
	NodeTimeout time.Duration
	TTL, MaxTTL time.Duration
	DriftFactor float64
	Done        <-chan struct{} // closed when the client starts closing

	// Lists compares the client's nodes with those of other clients.
	Lists *quorum.ListWatch

	// Lock is like TryLock, or like Lock if wait is set, but accepts reserved names. It has the type
	// claim.LockFunc, which this package cannot name; call it through claim.TryLock or claim.Lock.
	Lock any

	// Waiting returns the latest refusal of a Lock call that is still waiting for the name, or nil
	// if there is none.
	Waiting func(name string) error

	// Predecessor returns the holder for which the call that won a *redlock.Lock has last waited,
	// or nil if it found the lock free.
	Predecessor func(lock any) *Holder

	// KeepFor is like WithMinHold for a held *redlock.Lock, but counts d from now.
	KeepFor func(lock any, d time.Duration)

	// Hold returns the engine's view of a *redlock.Lock.
	Hold func(lock any) *quorum.Hold

	// Error returns a *redlock.RoundError for a step that has failed.
	Error func(op, name string, f Failure) error

	// Explain adds the meaning and the remedy to a node's error.
	Explain func(error) error
}

// A Holder is another client that had a lock.
type Holder struct {
	Identity string
	Expires  time.Time // when its keys were to expire, at the earliest
}

// A Failure says why a step did not get a majority. All fields are optional.
type Failure struct {
	Kind   error            // the sentinel error to match; by default ErrNoQuorum or ErrClosed
	Detail string           // for the error's text
	Votes  int              // how many nodes agreed
	Errs   []quorum.NodeErr // of the other nodes
	Err    error            // the context's error or quorum.ErrStopped, if that ended the step

	Holder    string        // owner token of the client that has the lock or the tick
	Remaining time.Duration // as in quorum.Outcome
}

// FailureOf returns what the nodes have answered to an attempt.
func FailureOf(out quorum.Outcome) Failure {
	f := Failure{Votes: out.Votes, Errs: out.Errs, Err: out.Err, Holder: out.Holder,
		Remaining: out.Remaining}
	switch {
	case out.Err != nil:
	case out.Verdict == vote.Split:
		f.Detail = "the votes are split between contenders"
	case out.OwnKeys:
		f.Detail = "an earlier attempt of this client reached the nodes late; try again"
	case out.RaiseFailed:
		f.Detail = "too few nodes stored the fencing token in time"
	}
	return f
}

// ReadError returns an error if a read failed or too few nodes answered it. errs holds the errors
// of the nodes that did not answer. err, if not nil, is the reason why the read ended early.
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
	return a.Error(op, name, Failure{Votes: answered, Errs: errs, Err: err})
}
