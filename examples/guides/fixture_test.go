package guides

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
	"github.com/quorumlock/quorumlock/schedule"
)

// These declarations are placeholders for the application's own code.

func buildReport(ctx context.Context) error { return ctx.Err() }

func report(ctx context.Context, _ schedule.Tick) error { return buildReport(ctx) }

// taking returns work as a function that also takes a lock, a token or a tick, and ignores it.
func taking[T any](work taskFunc) func(context.Context, T) error {
	return func(ctx context.Context, _ T) error { return work(ctx) }
}

// A fakeLog replaces package log in an excerpt whose only work is a log line.
type fakeLog taskFunc

func (work fakeLog) Print(...any) { _ = work(context.Background()) }

// A fakeExec replaces package exec.
type fakeExec taskFunc

func (work fakeExec) CommandContext(ctx context.Context, _ string) fakeCommand {
	return fakeCommand{Run: func() error { return work(ctx) }}
}

type fakeCommand struct {
	Stdout, Stderr io.Writer
	Run            func() error
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// runGocron runs a scheduler until ctx ends.
func runGocron(ctx context.Context, scheduler gocron.Scheduler) error {
	scheduler.Start()
	<-ctx.Done()
	return scheduler.Shutdown()
}

// closeAtExit waits until ctx ends, and then stops an Elector and its gocron in the guide's order.
func closeAtExit(ctx context.Context, elector *schedule.Elector, scheduler gocron.Scheduler) error {
	<-ctx.Done()
	return errors.Join(scheduler.Shutdown(), elector.Close())
}

// shutdownTime is how long shutDownAtExit lets runs finish, as examples/scheduler does.
const shutdownTime = 5 * time.Second

// shutDownAtExit waits until ctx ends, and then stops a Scheduler.
func shutDownAtExit(ctx context.Context, scheduler *schedule.Scheduler) error {
	<-ctx.Done()
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTime)
	defer cancel()
	return scheduler.Shutdown(ctx)
}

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
