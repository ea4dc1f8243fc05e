package quorum

import (
	"strings"
	"sync"
	"time"
)

// subscriptions are those of an engine. There is one connection to each node while anybody
// listens and for a moment after that, otherwise none.
type subscriptions struct {
	engine *Engine

	mu        sync.Mutex // guards all below
	closed    bool
	open      map[string]*Subscription // by name
	channels  map[string]*Subscription // the same by channel
	listeners []Listener
	opened    int // how often listeners were opened: news of earlier ones does not count
}

func (s *subscriptions) add(sub *Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	if s.listeners == nil {
		s.open, s.channels = make(map[string]*Subscription), make(map[string]*Subscription)
		s.listeners = make([]Listener, len(s.engine.nodes))
		s.opened++
		opened := s.opened
		for i, node := range s.engine.nodes {
			s.listeners[i] = node.Listen(func(h Heard) { s.hear(opened, i, h) })
		}
	}
	s.open[sub.name], s.channels[sub.channel] = sub, sub
	for _, l := range s.listeners {
		l.Subscribe(sub.channel)
	}
}

func (s *subscriptions) remove(sub *Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if sub.closed {
		return
	}
	sub.closed = true
	sub.stop()
	if s.open[sub.name] == sub && !s.closed {
		sub.leaving = time.AfterFunc(linger, func() { s.leave(sub) })
	}
}

// unsubscribe ends the subscription. Called with s.mu held, while there are listeners.
func (s *subscriptions) unsubscribe(sub *Subscription) {
	delete(s.channels, sub.channel)
	sub.listens = 0
	for _, l := range s.listeners {
		l.Unsubscribe(sub.channel)
	}
}

// leave ends the subscription, unless somebody listens again. The last one closes the
// connections.
func (s *subscriptions) leave(sub *Subscription) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[sub.name] != sub || !sub.closed || s.closed {
		return
	}
	delete(s.open, sub.name)
	s.unsubscribe(sub)
	if len(s.open) == 0 {
		s.closeListeners()
	}
}

func (s *subscriptions) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, sub := range s.open {
		if sub.leaving != nil {
			sub.leaving.Stop()
		}
	}
	s.closeListeners()
}

func (s *subscriptions) closeListeners() {
	for _, l := range s.listeners {
		l.Close()
	}
	s.listeners = nil
}

// hear takes in news from node i. It ignores news that was on its way when its listener was closed.
func (s *subscriptions) hear(opened, i int, h Heard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := s.channels[h.Channel]
	if s.listeners == nil || opened != s.opened || sub == nil {
		return
	}
	switch h.Kind {
	case Subscribed:
		sub.subscribed(i, s.engine.Quorum())
	case Published:
		if news := strings.SplitN(h.Payload, " ", 4); len(news) == 4 && !sub.closed {
			sub.told(i, news[0], news[1], news[2], news[3])
		}
	}
}
