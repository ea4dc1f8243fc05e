package fakenode

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A listener is a subscription connection. As on a TCP connection, messages keep their order: a
// delay also holds up later messages, and a loss breaks the connection. Only losses from
// LosePublished and Partition go unnoticed.
type listener struct {
	link    *Link
	onEvent func(redisnode.Event)
	up      pipe // to the node
	down    pipe // to the callback

	// Guarded by link.node.mu.
	wanted map[string]bool // channels that the client wants; resubscribed after a break
	live   map[string]bool // channels that are subscribed on the node
	broken bool
	epoch  int // numbers the connections, so that stale messages are dropped
	ended  bool
}

// Listen opens a subscription connection without channels. onEvent is never called concurrently.
func (l *Link) Listen(onEvent func(redisnode.Event)) redisnode.Listener {
	s := &listener{link: l, onEvent: onEvent,
		wanted: make(map[string]bool), live: make(map[string]bool)}
	n := l.node
	n.mu.Lock()
	defer n.mu.Unlock()
	s.broken = l.isDown()
	if l.isClosed() {
		s.end()
		return s
	}
	n.listeners[s] = struct{}{}
	return s
}

// BreakListeners breaks the subscription connections of all links. Each listener receives Broken,
// resubscribes, and then receives Subscribed for every channel.
func (n *Node) BreakListeners() { n.reconnectListeners(nil)() }

// BreakListeners is like Node.BreakListeners, for one link.
func (l *Link) BreakListeners() { l.node.reconnectListeners(l)() }

// Listeners returns how many subscribers each channel has at the moment.
func (n *Node) Listeners() map[string]int {
	n.mu.Lock()
	defer n.mu.Unlock()
	channels := make(map[string]int)
	for l := range n.listeners {
		for channel := range l.live {
			channels[channel]++
		}
	}
	return channels
}

// reconnectListeners returns the function to call when link l goes down or recovers. A nil l stands
// for all links of the node.
func (n *Node) reconnectListeners(l *Link) func() {
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		for s := range n.listeners {
			if l == nil || s.link == l {
				s.reconnect()
			}
		}
	}
}

// Subscribe subscribes to a channel.
func (s *listener) Subscribe(channel string) {
	s.change(channel, func() {
		s.wanted[channel] = true
		s.send(channel, true)
	})
}

// Unsubscribe ends the subscription to a channel.
func (s *listener) Unsubscribe(channel string) {
	s.change(channel, func() {
		delete(s.wanted, channel)
		s.send(channel, false)
	})
}

// Close closes the listener. Only a message that is already being delivered can still reach the
// callback.
func (s *listener) Close() {
	s.link.node.mu.Lock()
	defer s.link.node.mu.Unlock()
	s.end()
}

func (s *listener) change(channel string, change func()) {
	s.link.node.mu.Lock()
	defer s.link.node.mu.Unlock()
	if !s.ended {
		change()
	}
}

// The methods below are called with link.node.mu held. The functions that they put into pipes run
// without it.

func (s *listener) end() {
	s.ended = true
	delete(s.link.node.listeners, s)
	s.up.end()
	s.down.end()
}

// reconnect breaks the current connection, if any, and opens a new one if the link is up.
func (s *listener) reconnect() {
	if !s.broken {
		s.broken = true
		s.epoch++
		s.up.clear()
		s.down.clear()
		clear(s.live)
		s.down.put(0, func() { s.onEvent(redisnode.Event{Kind: redisnode.Broken}) })
	}
	if s.link.isDown() {
		return
	}
	s.broken = false
	for _, channel := range slices.Sorted(maps.Keys(s.wanted)) {
		s.send(channel, true)
	}
}

// send sends SUBSCRIBE or UNSUBSCRIBE to the node. The node confirms only SUBSCRIBE.
func (s *listener) send(channel string, subscribe bool) {
	if s.broken || s.link.isPartitioned() {
		return
	}
	epoch := s.epoch
	m := &message{link: s.link, do: func() { s.subscribed(channel, subscribe, epoch) }}
	s.up.put(s.link.nextRequestDelay(), func() { s.link.node.arrive(m) })
}

// subscribed executes SUBSCRIBE or UNSUBSCRIBE on the node.
func (s *listener) subscribed(channel string, subscribe bool, epoch int) {
	s.link.node.mu.Lock()
	defer s.link.node.mu.Unlock()
	switch {
	case s.ended || s.epoch != epoch:
	case subscribe:
		s.live[channel] = true
		s.deliver(redisnode.Event{Kind: redisnode.Subscribed, Channel: channel})
	default:
		delete(s.live, channel)
	}
}

func (s *listener) deliver(h redisnode.Event) {
	if !s.link.isPartitioned() {
		s.down.put(s.link.nextReplyDelay(), func() { s.onEvent(h) })
	}
}

// subscribers returns how many subscribers a channel has, as PUBLISH does. Called with n.mu held.
func (n *Node) subscribers(channel string) (count int) {
	for s := range n.listeners {
		if s.live[channel] {
			count++
		}
	}
	return count
}

// publish sends a message to all subscribers of its channel.
func (n *Node) publish(p publication) {
	for s := range n.listeners {
		if s.live[p.channel] && !s.link.losesPublished() {
			s.deliver(redisnode.Event{Kind: redisnode.Published, Channel: p.channel, Payload: p.payload})
		}
	}
}

// A pipe is one direction of a connection. It delivers items one at a time, in order, each no
// earlier than its delay allows. An empty pipe has no goroutine.
type pipe struct {
	mu    sync.Mutex // guards all below
	items []item
	last  time.Time // when the newest item is due
	busy  bool      // a goroutine or timer is about to deliver items
	ended bool
}

type item struct {
	due time.Time
	do  func()
}

// put adds an item. It does not block, and never runs do on the caller's goroutine.
func (p *pipe) put(delay time.Duration, do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ended {
		return
	}
	now := time.Now()
	due := now.Add(max(0, delay))
	if due.Before(p.last) {
		due = p.last
	}
	p.last = due
	p.items = append(p.items, item{due: due, do: do})
	if !p.busy {
		p.busy = true
		p.next(now)
	}
}

// next makes sure that run is called when the oldest item is due. Called with p.mu held.
func (p *pipe) next(now time.Time) { later(p.items[0].due.Sub(now), p.run) }

// later calls f after d, on another goroutine. It never arms a timer that is already due, because
// two such timers in a bubble crash the race detector (golang/go#78156).
func later(d time.Duration, f func()) {
	if d <= 0 {
		go f()
		return
	}
	time.AfterFunc(d, f)
}

// run delivers the items that are due and returns.
func (p *pipe) run() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.items) > 0 {
		now := time.Now()
		if p.items[0].due.After(now) {
			p.next(now)
			return
		}
		do := p.items[0].do
		p.items = p.items[1:]
		p.mu.Unlock()
		do()
		p.mu.Lock()
	}
	p.busy = false
}

// clear drops all items.
func (p *pipe) clear() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.items = nil
}

// end drops all items, including those added later.
func (p *pipe) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.items, p.ended = nil, true
}
