package main

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// As a baseline, the relay must send only one release and one acquire to each of three nodes. If it
// notified the wrong caller, Lock would block until ctx ends.
func TestRelaySendsTheMinimumOfCommands(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes := redisproc.ForTest(t, defaultNodes)
	lib, err := peers.Named(peers.RelayName)
	if err != nil {
		t.Fatal(err)
	}
	const name = "relay"
	callers := []int{1, 1, 1}
	var all []*peers.RelayCaller
	for process := range callers {
		c, err := lib.Open(ctx, nodes.Addrs(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		r, err := c.(*peers.Relay).Join(ctx, name, callers, process, 0)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	holder, err := all[0].Lock(ctx, name)
	if err != nil {
		t.Fatal(err)
	}
	const handoffs = 30
	for i := 1; i <= len(all)+handoffs; i++ {
		if i == len(all)+1 { // all scripts are cached, and all callers are subscribed
			if err := resetCommandStats(ctx, nodes); err != nil {
				t.Fatal(err)
			}
		}
		if err := holder.Unlock(ctx); err != nil {
			t.Fatal(err)
		}
		if holder, err = all[i%len(all)].Lock(ctx, name); err != nil {
			t.Fatalf("hand-off %d: %v", i, err)
		}
	}
	counted, err := readCommandStats(ctx, nodes)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := counted.sent([]string{"set"}), int64(handoffs*2*3); got != want {
		t.Errorf("%d commands, want %d: %v", got, want, counted)
	}
}
