package fakenode

import (
	"maps"
	"slices"

	"github.com/quorumlock/quorumlock/quorum"
)

// A listener is a subscription connection. Messages on it keep their order, as on a TCP connection.
// So a delay holds up the messages behind it, too, and a loss breaks the connection. Only losses by
// LosePublished and Partition go unnoticed.
type listener struct {
	link  *Link
	heard func(quorum.Heard)
	up    pipe // to the node
	down  pipe // to heard

	// Guarded by link.node.mu.
	wanted map[string]bool // channels that the client wants; subscribed again after a break
	live   map[string]bool // channels that the node has subscribed it to
	broken bool
	epoch  int // number of the connection: messages of an old one are dropped
	ended  bool
}

// Listen opens a subscription without channels. heard is never called concurrently.
func (l *Link) Listen(heard func(quorum.Heard)) quorum.Listener {
	s := &listener{link: l, heard: heard,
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

// BreakListeners breaks the subscription connections of all links. Each listener hears Broken, and
// then Subscribed for every channel when it has subscribed again.
func (n *Node) BreakListeners() { n.wayChanged(nil)() }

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

// wayChanged returns the function to call when a link was cut or works again. With nil it is for
// all links of the node.
func (n *Node) wayChanged(l *Link) func() {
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

// Close ends the listener. Nothing is heard any more, except a message that is being delivered now.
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

// The next methods are called with link.node.mu held, but not the functions that they put into
// pipes.

func (s *listener) end() {
	s.ended = true
	delete(s.link.node.listeners, s)
	s.up.end()
	s.down.end()
}

// reconnect breaks the connection, if there is one, and makes a new one, if the link works.
func (s *listener) reconnect() {
	if !s.broken {
		s.broken = true
		s.epoch++
		s.up.clear()
		s.down.clear()
		clear(s.live)
		s.down.put(0, func() { s.heard(quorum.Heard{Kind: quorum.Broken}) })
	}
	if s.link.isDown() {
		return
	}
	s.broken = false
	for _, channel := range slices.Sorted(maps.Keys(s.wanted)) {
		s.send(channel, true)
	}
}

// send sends a subscription, or its end, to the node. The node confirms subscriptions.
func (s *listener) send(channel string, subscribe bool) {
	if s.broken || s.link.isParted() {
		return
	}
	epoch := s.epoch
	m := &message{link: s.link, do: func() { s.subscribed(channel, subscribe, epoch) }}
	s.up.put(s.link.requestTakes(), func() { s.link.node.arrive(m) })
}

// subscribed is what the node does when such a message arrives.
func (s *listener) subscribed(channel string, subscribe bool, epoch int) {
	s.link.node.mu.Lock()
	defer s.link.node.mu.Unlock()
	switch {
	case s.ended || s.epoch != epoch:
	case subscribe:
		s.live[channel] = true
		s.tell(quorum.Heard{Kind: quorum.Subscribed, Channel: channel})
	default:
		delete(s.live, channel)
	}
}

func (s *listener) tell(h quorum.Heard) {
	if !s.link.isParted() {
		s.down.put(s.link.replyTakes(), func() { s.heard(h) })
	}
}

// hearers returns how many subscribers a channel has, as PUBLISH does. Called with n.mu held.
func (n *Node) hearers(channel string) (count int) {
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
			s.tell(quorum.Heard{Kind: quorum.Published, Channel: p.channel, Payload: p.payload})
		}
	}
}
