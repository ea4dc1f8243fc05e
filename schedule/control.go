package schedule

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
)

// A PauseRecord describes the pause of a job. It is zero if the job is not paused. Its strings
// are untrusted text, so escape them.
type PauseRecord struct {
	Since  time.Time // by the nodes' clocks, in UTC
	By     string    // Identity of the client that called Pause
	Reason string

	// IgnoredBy is the Identity of a replica that ran a tick which was due during the pause, or
	// empty if the history shows none. Replicas of versions without Pause do that; upgrade them.
	IgnoredBy string
}

// Pause stops all replicas from starting ticks of a job until Resume.
func Pause(ctx context.Context, c *redlock.Client, job, reason string) error {
	return errors.ErrUnsupported
}

// Resume ends the pause of a job.
func Resume(ctx context.Context, c *redlock.Client, job string) error {
	return errors.ErrUnsupported
}

// Cancel cancels the context of each run of a job that is in progress on any replica.
func Cancel(ctx context.Context, c *redlock.Client, job string) error {
	return errors.ErrUnsupported
}

// Forget removes a job from the list that ReadJobs returns.
func Forget(ctx context.Context, c *redlock.Client, job string) error {
	return errors.ErrUnsupported
}
