package otelquorumlock

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"go.opentelemetry.io/otel/metric"

	"github.com/quorumlock/quorumlock/redlock"
)

// quorumNames holds the values of the attribute quorumlock.quorum that watched clients have.
type quorumNames struct {
	mu    sync.Mutex // guards taken, and the name of each watch
	taken map[string]bool
}

// A watch is the registration of one client.
type watch struct {
	metric.Registration
	names *quorumNames
	name  string // empty before the first collection, and after Unregister
}

// quorumName returns the value of quorumlock.quorum, such as "shop: at a:6379,b:6379,c:6379". It
// is the same on all replicas, whatever the order of their clients and nodes. A number tells apart
// the clients whose nodes have the same names, as all Sentinel clients do.
func (w *watch) quorumName(prefix string, nodes []redlock.NodeStatus) string {
	q := w.names
	q.mu.Lock()
	defer q.mu.Unlock()
	if w.name != "" {
		return w.name
	}
	var addrs []string
	for _, node := range nodes {
		addrs = append(addrs, validText(node.Node))
	}
	slices.Sort(addrs)
	base := strings.Join(addrs, ",")
	if prefix != "" {
		base = distinctName(prefix) + " at " + base
	}
	w.name = base
	for n := 2; q.taken[w.name]; n++ {
		w.name = fmt.Sprintf("%s #%d", base, n)
	}
	q.taken[w.name] = true
	return w.name
}

// Unregister ends the watch, and frees its name.
func (w *watch) Unregister() error {
	err := w.Registration.Unregister()
	w.names.mu.Lock()
	defer w.names.mu.Unlock()
	delete(w.names.taken, w.name)
	w.name = ""
	return err
}
