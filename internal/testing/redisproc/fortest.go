package redisproc

import (
	"errors"
	"os"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/internal/testing/missing"
	_ "github.com/quorumlock/quorumlock/internal/testing/quiet" // disables the go-redis log
)

// ForTest is like Start, but fails the test on an error and closes the nodes when the test ends. If
// the test failed, it prints the nodes' logs. It skips the test if redis-server, or the compiler
// that WithClock needs, is missing. With CI=true in the environment it fails the test instead,
// because a skip would go unnoticed there. For -short, see long.Processes.
func ForTest(tb testing.TB, count int, opts ...Option) Nodes {
	tb.Helper()
	long.Processes(tb)
	nodes, err := Start(tb.Context(), count, opts...)
	adopt(tb, nodes, err)
	return nodes
}

// ClusterForTest is to StartCluster what ForTest is to Start.
func ClusterForTest(tb testing.TB, primaries, replicas int, opts ...Option) *Cluster {
	tb.Helper()
	long.Processes(tb)
	c, err := StartCluster(tb.Context(), primaries, replicas, opts...)
	if err != nil {
		adopt(tb, nil, err)
	}
	adopt(tb, c.Nodes, nil)
	return c
}

// adopt ends the test if the start failed. Otherwise it closes the nodes when the test ends.
func adopt(tb testing.TB, nodes Nodes, err error) {
	tb.Helper()
	switch {
	case err == nil:
	case mayBeMissing(err):
		skip(tb, err)
	default:
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if tb.Failed() {
			for _, n := range nodes {
				tb.Logf("end of the log of %s:\n%s", n.Addr(), n.logTail())
			}
		}
		if err := nodes.Close(); err != nil {
			tb.Error(err)
		}
	})
}

// Require skips a test if there is no redis-server. With CI=true or QUORUMLOCK_REQUIRE_REDIS=1 in
// the environment it fails the test instead. For -short, see long.Processes.
func Require(tb testing.TB) {
	tb.Helper()
	long.Processes(tb)
	if _, err := Find(); err != nil {
		skip(tb, err)
	}
}

// skip skips a test because something is missing, or fails it as described at Require.
func skip(tb testing.TB, err error) {
	tb.Helper()
	if os.Getenv("QUORUMLOCK_REQUIRE_REDIS") == "1" {
		tb.Fatalf("skipping is not allowed (QUORUMLOCK_REQUIRE_REDIS=1): %v", err)
	}
	missing.Skip(tb, err)
}

func mayBeMissing(err error) bool {
	return errors.Is(err, ErrNoServer) || errors.Is(err, ErrNoCompiler) ||
		errors.Is(err, errors.ErrUnsupported)
}
