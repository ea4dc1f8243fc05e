package quorum

import (
	"strings"
	"sync"
	"time"
)

// ears keeps the subscriptions of an engine. There is one connection to each node while anybody
// listens and for a moment after that, otherwise none.
type ears struct {
	engine *Engine

	mu        sync.Mutex // guards all below
	closed    bool
	open      map[string]*Ear // by name
	channels  map[string]*Ear // the same by channel
	listeners []Listener
	opened    int // how often listeners were opened: news of earlier ones does not count
}

func (s *ears) add(ear *Ear) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return
	}
	if s.listeners == nil {
		s.open, s.channels = make(map[string]*Ear), make(map[string]*Ear)
		s.listeners = make([]Listener, len(s.engine.nodes))
		s.opened++
		opened := s.opened
		for i, node := range s.engine.nodes {
			s.listeners[i] = node.Listen(func(h Heard) { s.hear(opened, i, h) })
		}
	}
	s.open[ear.name], s.channels[ear.channel] = ear, ear
	for _, l := range s.listeners {
		l.Subscribe(ear.channel)
	}
}

func (s *ears) remove(ear *Ear) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ear.closed {
		return
	}
	ear.closed = true
	ear.stop()
	if s.open[ear.name] == ear && !s.closed {
		ear.leaving = time.AfterFunc(linger, func() { s.leave(ear) })
	}
}

// unsubscribe ends the ear's subscription. Called with s.mu held, while there are listeners.
func (s *ears) unsubscribe(ear *Ear) {
	delete(s.channels, ear.channel)
	ear.listens = 0
	for _, l := range s.listeners {
		l.Unsubscribe(ear.channel)
	}
}

// leave ends the ear's subscription, unless somebody listens again. The last one closes the
// connections.
func (s *ears) leave(ear *Ear) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open[ear.name] != ear || !ear.closed || s.closed {
		return
	}
	delete(s.open, ear.name)
	s.unsubscribe(ear)
	if len(s.open) == 0 {
		s.closeListeners()
	}
}

func (s *ears) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for _, ear := range s.open {
		if ear.leaving != nil {
			ear.leaving.Stop()
		}
	}
	s.closeListeners()
}

func (s *ears) closeListeners() {
	for _, l := range s.listeners {
		l.Close()
	}
	s.listeners = nil
}

// hear takes in news from node i. It ignores news that was on its way when its listener was closed.
func (s *ears) hear(opened, i int, h Heard) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ear := s.channels[h.Channel]
	if s.listeners == nil || opened != s.opened || ear == nil {
		return
	}
	switch h.Kind {
	case Subscribed:
		ear.subscribed(i, s.engine.Quorum())
	case Published:
		if news := strings.SplitN(h.Payload, " ", 4); len(news) == 4 && !ear.closed {
			ear.told(i, news[0], news[1], news[2], news[3])
		}
	}
}
