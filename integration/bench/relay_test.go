package main

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// What bounds hand-offs sends no more than it takes to free a key and to take it at three of five
// nodes, and goes round: who is out of turn waits until ctx ends.
func TestARelayGoesRoundWithTheFewestMessages(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	nodes := redisproc.ForTest(t, usualNodes)
	o := order{Name: "relay", All: []int{1, 1, 1}}
	var all []*runner
	for process := range o.All {
		c, err := openRelay(ctx, nodes.Addrs(), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer c.close()
		r, err := c.(*relay).runner(ctx, o, process, 0)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, r)
	}
	holder, err := all[0].lock(ctx, o.Name)
	if err != nil {
		t.Fatal(err)
	}
	const handoffs = 30
	for i := 1; i <= len(all)+handoffs; i++ {
		if i == len(all)+1 { // all scripts are cached, and all listen
			if err := forgetCommands(ctx, nodes); err != nil {
				t.Fatal(err)
			}
		}
		if err := holder.Unlock(ctx); err != nil {
			t.Fatal(err)
		}
		if holder, err = all[i%len(all)].lock(ctx, o.Name); err != nil {
			t.Fatalf("hand-off %d: %v", i, err)
		}
	}
	counted, err := countCommands(ctx, nodes)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := counted.sent([]string{"set"}), int64(handoffs*2*3); got != want {
		t.Errorf("%d commands, want %d: %v", got, want, counted)
	}
}
