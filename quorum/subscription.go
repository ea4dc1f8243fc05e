package quorum

import (
	"math/rand/v2"
	"strings"
	"sync"
	"time"
)

const (
	// callGrace is how long a Subscription that was called by one node waits for calls by others. With one
	// call only one node is known to be free, which is too early to ask; but some may never come.
	callGrace = 3 * time.Millisecond
	// comesNext is how long the last client in the queue lets the first one go before it.
	comesNext = 40 * time.Millisecond
	// When a node is back, all that wait hear so at once. Each asks after a random time, of up to
	// backSpread for each place in the queue.
	backSpread = 10 * time.Millisecond
	// linger is how long a Subscription stays at the nodes after Close. A client that takes turns
	// at a lock soon waits again, and a new subscription costs more than the lock.
	linger = 2 * time.Second
)

// Anybody stands for the first client in the queue, whichever that is (see Claim.Gone).
const Anybody = "*"

// A Subscription hears when a client that waits for a lock should ask for it. Clients that wait
// stand in a queue at each node (await.lua). A release calls the first one, and tells the last one
// in case the first does not come (release.lua).
type Subscription struct {
	all     *subscriptions
	name    string
	channel string // only this client is called on it, and only for this name
	ready   chan struct{}
	freed   chan string

	since int64 // when the wait began, by the quorum clock, us; set only before the Subscription is handed out

	// Guarded by subscriptions.mu.
	listens Set         // nodes that have confirmed the subscription
	release string      // the last one that a node told of, by the owner token of what was freed
	before  string      // the one before that; news of it is late
	calls   Set         // nodes that have called this client as the first after that release
	heads   []head      // by node, because their queues can differ
	ahead   int         // how many clients had waited for longer at the last refusal
	asks    *time.Timer // sends gone to freed; nil: it is not set
	gone    string
	closed  bool
	leaving *time.Timer // once closed: ends the subscription, unless somebody listens again
}

// A head is the first client in the queue of a node.
type head struct {
	client string    // who it is, and since when it waits
	called time.Time // when the node first said so
}

// Listen begins to listen for releases of a name. Clients are called in the order of since, when
// their wait began. Only one Subscription for each name may be open at a time. Listen does not
// block; Ready tells from when on messages are sure to arrive. The nodes call only clients that
// they have refused: see Claim.Subscription.
func (e *Engine) Listen(name string, since time.Time) *Subscription {
	sub := &Subscription{all: &e.subscriptions, name: name, channel: e.commands.WaiterChannel(name),
		since: e.subscriptions.quorumMicros(since),
		ready: make(chan struct{}), freed: make(chan string, 1), heads: make([]head, len(e.nodes))}
	e.subscriptions.add(sub)
	return sub
}

// quorumMicros returns t by the quorum clock, or by our wall clock if that is not known yet.
func (s *subscriptions) quorumMicros(t time.Time) int64 {
	e := s.engine
	offset, _ := e.Offset()
	return (e.settings.Clock.Now().Wall - time.Since(t) + offset).Microseconds()
}

// Resubscribe is like Listen, but takes over a Subscription that was closed a moment ago.
// So it hears every release from now on. It returns nil if there is no such subscription at a
// majority of the nodes.
func (e *Engine) Resubscribe(name string, since time.Time) *Subscription {
	s := &e.subscriptions
	s.mu.Lock()
	defer s.mu.Unlock()
	sub := s.open[name]
	if s.closed || sub == nil || !sub.closed || sub.listens.Len() < e.Quorum() {
		return nil
	}
	sub.leaving.Stop()
	sub.closed, sub.since = false, e.subscriptions.quorumMicros(since)
	sub.freed = make(chan string, 1) // without news of what was freed before now
	return sub
}

// Ready is closed when a majority of the nodes has confirmed the subscription. Releases before that
// may have been missed.
func (sub *Subscription) Ready() <-chan struct{} { return sub.ready }

// Freed receives a value when the client should ask for the lock. The value is for Claim.Gone: who
// was called first and has not come, or "".
func (sub *Subscription) Freed() <-chan string { return sub.freed }

// Close ends listening. The subscription stays for a moment, so that Resubscribe can take it over.
func (sub *Subscription) Close() { sub.all.remove(sub) }

// GiveUp is like Close, but ends the subscription at once. It is for a client that did not get the
// lock and has no other caller that waits for it. Otherwise the nodes would take it for one that
// still waits, and call it instead of another client.
func (sub *Subscription) GiveUp() {
	s := sub.all
	s.remove(sub)
	s.mu.Lock()
	defer s.mu.Unlock()
	if sub.closed && !s.closed && s.open[sub.name] == sub {
		s.unsubscribe(sub) // the connections stay for a moment, as after Close
	}
}

// refused takes in how many clients have waited for longer.
func (sub *Subscription) refused(ahead int) {
	sub.all.mu.Lock()
	defer sub.all.mu.Unlock()
	sub.ahead = ahead
}

// subscribed takes in that node i has confirmed the subscription. Called with subscriptions.mu held.
func (sub *Subscription) subscribed(i, quorum int) {
	if sub.listens.Has(i) && !sub.closed && sub.asks == nil {
		// Back after a break, and a call may have been missed.
		sub.askIn(rand.N(time.Duration(sub.ahead+1)*backSpread), "")
	}
	sub.listens |= 1 << i
	if sub.listens.Len() == quorum {
		select {
		case <-sub.ready:
		default:
			close(sub.ready)
		}
	}
}

// told takes in a message from node i about a release: this client's place, who is the first, since
// when that one waits, and the owner token of the lock that was freed. Called with subscriptions.mu held.
func (sub *Subscription) told(i int, place, first, since, release string) {
	if place == "0" { // somebody came instead of this client, which has to ask for its place again
		sub.askIn(callGrace, "")
		return
	}
	if release == sub.before {
		return
	}
	if release != sub.release {
		sub.before, sub.release, sub.calls = sub.release, release, 0
	}
	// The time counts on over further releases, if the same client is the first at them: another
	// one may take the lock and free it again and again.
	head := &sub.heads[i]
	if first+since != head.client {
		head.client, head.called = first+since, time.Now()
	}
	left := comesNext - time.Since(head.called)
	if place != "1" {
		if sub.calls == 0 || left <= 0 {
			sub.askIn(left, first)
		}
		return
	}
	sub.calls |= 1 << i
	switch sub.calls.Len() {
	case sub.all.engine.Quorum():
		sub.askIn(0, "")
	case 1:
		sub.askIn(min(callGrace, left), "")
	}
}

// askIn makes Freed receive gone after that time, unless there is other news by then. Called with
// subscriptions.mu held.
func (sub *Subscription) askIn(d time.Duration, gone string) {
	sub.stop()
	sub.gone = gone
	if d <= 0 {
		sub.ask()
		return
	}
	sub.asks = time.AfterFunc(d, func() {
		sub.all.mu.Lock()
		defer sub.all.mu.Unlock()
		if !sub.closed {
			sub.ask()
		}
	})
}

// ask makes Freed receive a value now. Called with subscriptions.mu held.
func (sub *Subscription) ask() {
	sub.stop()
	select {
	case sub.freed <- sub.gone:
	default:
	}
}

func (sub *Subscription) stop() {
	if sub.asks != nil {
		sub.asks.Stop()
		sub.asks = nil
	}
}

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
