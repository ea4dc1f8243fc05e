package guides

import (
	"context"
	"testing"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// These declarations are placeholders for the application's own code.

func buildReport(ctx context.Context) error { return ctx.Err() }

func report(ctx context.Context, _ schedule.Tick) error { return buildReport(ctx) }

// newClient returns a client of the in-memory nodes, with the default configuration.
func newClient(t *testing.T, nodes *redlocktest.Quorum) *redlock.Client {
	t.Helper()
	client, err := nodes.Client(redlock.Config{})
	check(t, err)
	return client
}

// newScheduler returns a scheduler without jobs on three in-memory nodes.
func newScheduler(t *testing.T) *schedule.Scheduler {
	t.Helper()
	scheduler, err := schedule.New(newClient(t, redlocktest.Start(t, 3)))
	check(t, err)
	t.Cleanup(func() { check(t, scheduler.Shutdown(context.Background())) })
	return scheduler
}
