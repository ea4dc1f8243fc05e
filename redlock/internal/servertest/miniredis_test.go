package servertest

import (
	"log/slog"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"

	"github.com/quorumlock/quorumlock/internal/testing/embedded"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/redlock"
)

// miniredis has no INFO replication, so the restart guard cannot work. Users' tests on miniredis
// must not need to disable the guard.
func TestMiniredisVotesWithoutGuard(t *testing.T) {
	t.Parallel()
	c, err := redlock.New(redlock.Config{Addrs: embedded.ForTest(t, 3).Addrs(),
		TTL: time.Minute, NodeTimeout: 15 * time.Second, // the machine may be busy
		Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l, err := c.TryLock(t.Context(), "job")
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Unlock(t.Context()); err != nil {
		t.Error(err)
	}
	for _, node := range c.Nodes(t.Context()) {
		if !node.GuardOff {
			t.Errorf("%s: the guard is reported as on, want off", node.Node)
		}
	}
}

func TestMiniredisGivesLocksAtOnceAfterAFlush(t *testing.T) {
	t.Parallel()
	nodes := embedded.ForTest(t, 1)
	c, err := redlock.New(redlock.Config{Addrs: nodes.Addrs(), TTL: time.Minute,
		NodeTimeout: 15 * time.Second, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for range 2 {
		if _, err := c.TryLock(t.Context(), "job", redlock.WithoutRenewal()); err != nil {
			t.Fatal(err)
		}
		nodes[0].Redis().FlushAll()
	}
}

func TestMiniredisClockMayBeSet(t *testing.T) {
	t.Parallel()
	server, log := miniredis.RunT(t), &fixture.LogBuffer{}
	c, err := redlock.New(redlock.Config{Addrs: []string{server.Addr()}, TTL: time.Minute,
		NodeTimeout: 15 * time.Second, Logger: log.Logger()})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	held, err := c.TryLock(t.Context(), "held")
	fixture.WantErr(t, err)
	for _, year := range []int{2024, 2050, 2001} {
		server.SetTime(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC))
		l, err := c.TryLock(t.Context(), "job")
		fixture.WantErr(t, err)
		fixture.WantErr(t, l.Unlock(t.Context()))
		fixture.WantErr(t, held.Extend(t.Context()))
	}
	if log.String() != "" {
		t.Errorf("got warnings %q, want none", log)
	}
}
