package bare

import (
	"context"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/delay"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
)

func TestRuns(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	nodes, err := embedded.Start(3)
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	scripts, err := Open(ctx, nodes.Addrs(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer scripts.Close()
	runs := map[string]func(context.Context, int, time.Duration) (float64, error){
		"Run": scripts.Run, "RunCallers": scripts.RunCallers}
	for name, run := range runs {
		for _, callers := range []int{1, 3, 100} { // 100 need more than one script call
			if pairs, err := run(ctx, callers, 50*time.Millisecond); err != nil || pairs == 0 {
				t.Errorf("%s of %d: got %g pairs and %v", name, callers, pairs, err)
			}
		}
	}
	for _, client := range scripts.nodes {
		for _, pattern := range []string{"bare/*", "bare callers/*"} {
			if left, err := client.Keys(ctx, pattern).Result(); err != nil || len(left) > 0 {
				t.Errorf("left at the end: %q, %v", left, err)
			}
		}
		// A refused lock must end the run, or the run would measure something else.
		for _, name := range []string{"bare/2/1", "bare callers/2/1"} {
			if err := client.Set(ctx, name, "another's", 0).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, run := range runs {
		if _, err := run(ctx, 2, time.Minute); err == nil {
			t.Errorf("%s: got no error although a lock was refused", name)
		}
	}
}

func TestDistantNodesGetSeveralConnections(t *testing.T) {
	t.Parallel()
	nodes, err := embedded.Start(3)
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Close()
	network := delay.New(10*time.Millisecond, 10*time.Millisecond, 1)
	scripts, err := Open(t.Context(), nodes.Addrs(), network.Dial)
	if err != nil {
		t.Fatal(err)
	}
	defer scripts.Close()
	const callers, d = 8, 400 * time.Millisecond
	pairs, err := scripts.RunCallers(t.Context(), callers, d)
	// Each pair takes two round trips.
	if limit := callers * float64(d/(40*time.Millisecond)+1); err != nil || pairs > limit ||
		pairs == 0 {
		t.Errorf("%g pairs and %v, want some, at most %g", pairs, err, limit)
	}
	for _, client := range scripts.nodes {
		if got := client.PoolStats().TotalConns; got < remoteInFlight {
			t.Errorf("%d connections to a node, want %d", got, remoteInFlight)
		}
	}
}
