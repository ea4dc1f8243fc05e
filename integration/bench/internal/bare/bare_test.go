package bare

import (
	"context"
	"testing"
	"time"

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
	scripts, err := Open(ctx, nodes.Addrs())
	if err != nil {
		t.Fatal(err)
	}
	defer scripts.Close()
	for _, callers := range []int{1, 3, 100} { // 100 need more than one script call
		if pairs, err := scripts.Run(ctx, callers, 500*time.Millisecond); err != nil || pairs == 0 {
			t.Errorf("%d callers: got %d pairs and %v", callers, pairs, err)
		}
	}
	for _, client := range scripts.nodes {
		if left, err := client.Keys(ctx, "bare/*").Result(); err != nil || len(left) > 0 {
			t.Errorf("left at the end: %q, %v", left, err)
		}
		// A refused lock must end the run, or the run would measure something else.
		if err := client.Set(ctx, "bare/2/1", "another's", 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := scripts.Run(ctx, 2, time.Minute); err == nil {
		t.Error("got no error although a lock was refused")
	}
}
