package redisproc

import (
	"context"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/quorumlock/quorumlock/internal/testing/loopback"
)

func TestMain(m *testing.M) {
	if os.Getenv("REDISPROC_TEST_PARENT") != "" {
		runParent()
	}
	os.Exit(m.Run())
}

// runParent starts a node, prints its process ID, and waits to be killed.
func runParent() {
	nodes, err := Start(context.Background(), 1)
	if err != nil {
		os.Stdout.WriteString(err.Error() + "\n")
		os.Exit(1)
	}
	os.Stdout.WriteString(strconv.Itoa(nodes[0].PID()) + "\n")
	select {}
}

func TestStartRetriesOnTakenPort(t *testing.T) {
	t.Parallel()
	taken, err := loopback.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	other, err := net.Listen("tcp4", taken.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()

	var calls atomic.Int32
	first := func(s *settings) {
		s.reserve = func() (*loopback.Port, error) {
			if calls.Add(1) == 1 {
				return taken, nil
			}
			return loopback.Reserve()
		}
	}
	n := ForTest(t, 1, first)[0]
	if n.Addr() == taken.Addr() || calls.Load() != 2 {
		t.Errorf("got %s after %d ports, want a port other than %s after 2", n.Addr(), calls.Load(),
			taken.Addr())
	}
}
