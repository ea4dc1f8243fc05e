package main

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

func TestCPUTimeCountsTheProcessOnce(t *testing.T) {
	t.Parallel()
	const info = "used_cpu_sys:0.250000\r\nused_cpu_user:1.500000\r\n" +
		"used_cpu_sys_children:8.000000\r\nused_cpu_user_main_thread:1.400000\r\n"
	if got, want := cpuTimeIn(info), 1750*time.Millisecond; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// It is not parallel, because TestRuns looks for goroutines that are left.
func TestClusterSuitePrintsItsComparisons(t *testing.T) {
	redisproc.Require(t)
	s := clusterSuite()
	s.rounds, s.lockUnlockDuration = 1, 100*time.Millisecond
	s.clusterCallers, s.clusterJobs = []int{64}, nil // ticks take long, and TestRuns covers them
	var out strings.Builder
	err := run(t.Context(), options{suite: s}, &out, io.Discard)
	if errors.Is(err, errors.ErrUnsupported) && os.Getenv("CI") != "true" {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{onClusterName, redsyncName, onServerName, withReplicasName,
		"as fast as redsync", "on one plain server"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not printed:\n%s", want, &out)
		}
	}
}
