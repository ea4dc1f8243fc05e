package locker_test

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

type fleet struct{ *lockertest.Fleet }

func newFleet(t *testing.T, nodes int) *fleet { return &fleet{lockertest.NewFleet(t, nodes)} }

// withFleet runs a test on three nodes in virtual time, which begins at midnight.
func withFleet(t *testing.T, test func(*fleet)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(newFleet(t, 3)) })
}

// clientWithWarnings returns a client that writes its warnings to log.
func (f *fleet) clientWithWarnings(name string, log *logtest.Buffer) *redlock.Client {
	f.Helper()
	handler := slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})
	c, err := f.Nodes.Client(redlock.Config{Identity: name, Logger: slog.New(handler)})
	f.Must(err)
	return c
}
