package member

import (
	"maps"
	"slices"
	"sync"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// hints passes the messages on the control channel to the watchers. It is subscribed only while
// there is a watcher, and shares the connection of a node's health check if there is one.
type hints struct {
	channel string

	mu       sync.Mutex // guards below
	watchers map[*func()]bool
	shared   []redisnode.Listener // of the health checks
	own      []redisnode.Listener
	closed   bool
}

// WatchControls calls wake for each message on the control channel, and whenever a node confirms
// the subscription. wake must not block.
func (g *Group) WatchControls(wake func()) (stop func()) {
	h := g.hints
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return func() {}
	}
	h.watchers[&wake] = true
	if len(h.watchers) == 1 {
		for _, m := range g.members {
			h.subscribe(m)
		}
	}
	return sync.OnceFunc(func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.watchers, &wake)
		if len(h.watchers) == 0 {
			h.unsubscribe()
		}
	})
}

// subscribe is called with h.mu held.
func (h *hints) subscribe(m *member) {
	if h.shared != nil && !m.node.IsTestServer() {
		h.shared[m.index].Subscribe(h.channel)
		return
	}
	l := m.node.Listen(h.receive)
	h.own = append(h.own, l)
	l.Subscribe(h.channel)
}

// replaceShared subscribes again on a test server, whose health check has closed its listener.
func (h *hints) replaceShared(m *member) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.closed && len(h.watchers) > 0 {
		h.subscribe(m)
	}
}

// share makes h use the listeners of the health checks. Call it before any watcher starts.
func (h *hints) share(listeners []redisnode.Listener) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.shared = listeners
}

// receive wakes all watchers if the event is about the control channel.
func (h *hints) receive(event redisnode.Event) {
	if event.Channel != h.channel {
		return
	}
	h.mu.Lock()
	watchers := slices.Collect(maps.Keys(h.watchers))
	h.mu.Unlock()
	for _, wake := range watchers {
		(*wake)()
	}
}

// unsubscribe is called with h.mu held.
func (h *hints) unsubscribe() {
	for _, l := range h.shared {
		l.Unsubscribe(h.channel)
	}
	for _, l := range h.own {
		l.Close()
	}
	h.own = nil
}

// close ends the subscriptions for good. The health checks close their own listeners.
func (h *hints) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.closed = true
	h.shared = nil
	h.unsubscribe()
}
