package sim

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A route is the way of one client's requests about one lock to one node.
type route struct{ client, name, node string }

// An acquire identifies the copies of one bid's request to one node.
type acquire struct{ token, node string }

// traffic records the requests about locks that the nodes have executed.
type traffic struct {
	mu      sync.Mutex // guards the fields below
	times   map[route][]time.Time
	refused map[acquire]bool
	copied  map[string]bool // by name; see hasGrantedCopy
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
		t.refused = make(map[acquire]bool)
		t.copied = make(map[string]bool)
	}
	t.times[r] = append(t.times[r], time.Now())
	if e.Script != "acquire" {
		return
	}
	request := acquire{token: e.Args[i], node: r.node}
	if !strings.HasPrefix(e.Reply, "+") {
		t.refused[request] = true
	} else if t.refused[request] {
		t.copied[r.name] = true
	}
}

// hasGrantedCopy reports whether a node has refused a request for a name, and granted its copy.
func (t *traffic) hasGrantedCopy(name string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.copied[name]
}

// countSince returns how many requests of a route were executed at or after a time.
func (t *traffic) countSince(r route, since time.Time) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	earlier, _ := slices.BinarySearchFunc(t.times[r], since, time.Time.Compare)
	return len(t.times[r]) - earlier
}
