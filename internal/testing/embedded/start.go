package embedded

import (
	"errors"
	"fmt"
	"testing"

	_ "github.com/quorumlock/quorumlock/internal/testing/quiet" // disables the go-redis log
)

// Nodes is the group of nodes that Start returns.
type Nodes []*Node

// Start starts count empty nodes. They run until Close.
func Start(count int) (Nodes, error) {
	if count < 1 {
		return nil, fmt.Errorf("embedded: start %d nodes: at least one is needed", count)
	}
	var nodes Nodes
	for range count {
		n, err := startOne()
		if err != nil {
			return nil, errors.Join(err, nodes.Close())
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// ForTest is like Start, but fails the test on an error and closes the nodes when the test ends.
func ForTest(tb testing.TB, count int) Nodes {
	tb.Helper()
	nodes, err := Start(count)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := nodes.Close(); err != nil {
			tb.Error(err)
		}
	})
	return nodes
}

// Addrs returns the nodes' addresses, in order.
func (nn Nodes) Addrs() []string {
	addrs := make([]string, len(nn))
	for i, n := range nn {
		addrs[i] = n.Addr()
	}
	return addrs
}

// Close stops all nodes and waits until their goroutines have exited. It may be called more than
// once.
func (nn Nodes) Close() error {
	var errs []error
	for _, n := range nn {
		errs = append(errs, n.close())
	}
	return errors.Join(errs...)
}
