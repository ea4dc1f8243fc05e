package schedule

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
)

// A Leader describes the present leader.
type Leader struct {
	Identity  string
	Self      bool          // it is this Elector
	Remaining time.Duration // of the lease, if it is not renewed
	Token     uint64        // fencing token of the lease
}

// Leader asks the nodes who leads. It blocks until all have answered, at most NodeTimeout, or until
// ctx ends. Errors match redlock.ErrNotHeld if nobody leads, redlock.ErrNoQuorum, or
// redlock.ErrClosed if the client is closed.
func (e *Elector) Leader(ctx context.Context) (Leader, error) {
	if ctx == nil {
		return Leader{}, fmt.Errorf("schedule: Leader: %w: the context is nil", redlock.ErrInvalid)
	}
	seen, err := e.access.Engine.Inspect(ctx, e.lease)
	if errors.Is(err, quorum.ErrStopped) {
		return Leader{}, e.no(redlock.ErrClosed, quorum.Confirmation{})
	}
	if err != nil {
		return Leader{}, e.no(redlock.ErrNoQuorum, quorum.Confirmation{Err: err})
	}
	holder, votes, left := quorum.Strongest(seen)
	if votes < e.access.Engine.Quorum() {
		return Leader{}, e.nobody(seen)
	}
	leader := Leader{Identity: quorum.Identity(holder), Remaining: left}
	for _, s := range seen {
		if s.Holder == holder {
			leader.Token = max(leader.Token, s.Register)
		}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	leader.Self = e.term != nil && e.access.Hold(e.term.lock).Token() == holder
	return leader, nil
}

// nobody makes the error of Leader if no majority has the same leader: ErrNotHeld, or ErrNoQuorum
// if too few nodes answered.
func (e *Elector) nobody(seen []quorum.Inspection) error {
	var got quorum.Confirmation
	for i, s := range seen {
		if s.Err != nil {
			got.Errs = append(got.Errs, quorum.NodeErr{Node: i, Err: s.Err})
		}
	}
	if len(seen)-len(got.Errs) < e.access.Engine.Quorum() {
		return e.no(redlock.ErrNoQuorum, got)
	}
	return e.no(redlock.ErrNotHeld, got)
}
