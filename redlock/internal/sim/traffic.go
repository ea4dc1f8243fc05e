package sim

import (
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A route is the way of one client's requests about one lock to one node.
type route struct{ client, name, node string }

// traffic records when the nodes have executed the requests of each route.
type traffic struct {
	mu    sync.Mutex // guards times
	times map[route][]time.Time
}

// add records a command, if it has an owner token.
func (t *traffic) add(e fakenode.Executed) {
	i := slices.IndexFunc(e.Args, func(arg string) bool { return vote.Identity(arg) != arg })
	if i < 0 {
		return
	}
	r := route{client: vote.Identity(e.Args[i]), name: e.Args[0], node: e.Node.Name()}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.times == nil {
		t.times = make(map[route][]time.Time)
	}
	t.times[r] = append(t.times[r], time.Now())
}

// countSince returns how many requests of a route were executed at or after a time.
func (t *traffic) countSince(r route, since time.Time) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	earlier, _ := slices.BinarySearchFunc(t.times[r], since, time.Time.Compare)
	return len(t.times[r]) - earlier
}
