package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/redlock"
)

// Trigger starts a manual run of a job on one replica, even if the job is paused. It blocks until a
// replica has taken the request, and returns the Tick of the run.
func Trigger(ctx context.Context, c *redlock.Client, job string) (Tick, error) {
	return Tick{}, errors.ErrUnsupported
}

// Rerun runs a tick again that failed, or was lost, missed, skipped or paused. It blocks and fails
// like Trigger.
func Rerun(ctx context.Context, c *redlock.Client, job string, at time.Time) (Tick, error) {
	return Tick{}, errors.ErrUnsupported
}

// serveRequest starts to claim a request that is stored on the nodes. It does not block.
func (s *Scheduler) serveRequest(req script.Control) (taken bool) { return false }
