// Package fleettest answers one question: what do the tests of all three schedulers share?
//
// It does not import package schedule, so that the tests inside that package can use it too.
package fleettest

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/sealed/wiring"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// Nodes starts nodes in memory, which answer after a millisecond.
func Nodes(t *testing.T, count int) *redlocktest.Quorum {
	t.Helper()
	nodes := redlocktest.Start(t, count)
	for _, n := range nodes.Nodes() {
		n.Delay(time.Millisecond)
	}
	return nodes
}

// RestartEmpty stops all nodes for the given time, and then starts them without their data.
func RestartEmpty(nodes *redlocktest.Quorum, down time.Duration) {
	for _, n := range nodes.Nodes() {
		n.Stop()
	}
	time.Sleep(down)
	for _, n := range nodes.Nodes() {
		n.StartEmpty()
	}
}

// Client returns a client whose wall clock is ahead by the given duration.
func Client(
	t *testing.T, nodes *redlocktest.Quorum, name string, ahead time.Duration,
) *redlock.Client {
	t.Helper()
	c, err := nodes.Client(redlock.Config{Identity: name})
	if err != nil {
		t.Fatal(err)
	}
	nodes.StepClock(c, ahead)
	return c
}

// WantIs checks that err matches every error in matches and none in not, and that it wraps a
// RoundError.
func WantIs(t *testing.T, err error, matches []error, not ...error) {
	t.Helper()
	for _, target := range matches {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want an error that matches %q", err, target)
		}
	}
	for _, target := range not {
		if errors.Is(err, target) {
			t.Errorf("got %v, want an error that does not match %q", err, target)
		}
	}
	if err != nil {
		if _, ok := errors.AsType[*redlock.RoundError](err); !ok {
			t.Errorf("got %v, want a RoundError inside", err)
		}
	}
}

// ClientOn returns a client with its own connections to the given fake nodes.
func ClientOn(t *testing.T, nodes ...*fakenode.Node) *redlock.Client {
	t.Helper()
	var links []redisnode.Node
	for _, n := range nodes {
		links = append(links, n.Link())
	}
	client, err := redlock.New(wiring.On(redlock.Config{Logger: slog.New(slog.DiscardHandler)},
		links, clock.System{}))
	if err != nil {
		t.Fatal(err)
	}
	return client
}
