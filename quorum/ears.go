package quorum

import (
	"math/rand/v2"
	"time"
)

const (
	// earGrace is how long an Ear that was called by one node waits for calls by others. With one
	// call only one node is known to be free, which is too early to ask; but some may never come.
	earGrace = 3 * time.Millisecond
	// comesNext is how long the last client in the queue lets the first one go before it.
	comesNext = 40 * time.Millisecond
	// When a node is back, all that wait hear so at once. Each asks after a random time, of up to
	// backSpread for each place in the queue.
	backSpread = 10 * time.Millisecond
	// linger is how long a subscription stays after its Ear was closed. A client that takes turns
	// at a lock soon waits again, and a new subscription costs more than the lock.
	linger = 2 * time.Second
)

// Anybody stands for the first client in the queue, whichever that is (see Claim.Gone).
const Anybody = "*"

// An Ear hears when a client that waits for a lock should ask for it. Clients that wait stand in a
// queue at each node (await.lua). A release calls the first one, and tells the last one in case the
// first does not come (release.lua).
type Ear struct {
	ears    *ears
	name    string
	channel string // only this client is called on it, and only for this name
	ready   chan struct{}
	freed   chan string

	since int64 // when the wait began, by the quorum clock, us; set only before the Ear is handed out

	// Guarded by ears.mu.
	listens Set    // nodes that have confirmed the subscription
	release string // the last one that a node told of, by the owner token of what was freed
	before  string // the one before that; news of it is late
	calls   Set    // nodes that have called this client as the first after that release
	first   string // behind whom this client was told as the last, and since when that one waits
	behind  time.Time
	ahead   int         // how many clients had waited for longer at the last refusal
	asks    *time.Timer // sends gone to freed; nil: it is not set
	gone    string
	closed  bool
	leaving *time.Timer // once closed: ends the subscription, unless somebody listens again
}

// Listen begins to listen for releases of a name. Clients are called in the order of since, when
// their wait began. Only one Ear for each name may be open at a time. Listen does not block; Ready
// tells from when on messages are sure to arrive. The nodes call only clients that they have
// refused: see Claim.Ear.
func (e *Engine) Listen(name string, since time.Time) *Ear {
	ear := &Ear{ears: &e.ears, name: name, channel: e.waiterChannel(name), since: e.quorumMicros(since),
		ready: make(chan struct{}), freed: make(chan string, 1)}
	e.ears.add(ear)
	return ear
}

// quorumMicros returns t by the quorum clock, or by our wall clock if that is not known yet.
func (e *Engine) quorumMicros(t time.Time) int64 {
	offset, _ := e.Offset()
	return (e.set.Clock.Now().Wall - time.Since(t) + offset).Microseconds()
}

// Overhear is like Listen, but takes over the subscription of an Ear that was closed a moment ago.
// So it hears every release from now on. It returns nil if there is no such subscription at a
// majority of the nodes.
func (e *Engine) Overhear(name string, since time.Time) *Ear {
	s := &e.ears
	s.mu.Lock()
	defer s.mu.Unlock()
	ear := s.open[name]
	if s.closed || ear == nil || !ear.closed || ear.listens.Len() < e.Quorum() {
		return nil
	}
	ear.leaving.Stop()
	ear.closed, ear.since = false, e.quorumMicros(since)
	ear.freed = make(chan string, 1) // without news of what was freed before now
	return ear
}

// Ready is closed when a majority of the nodes has confirmed the subscription. Releases before that
// may have been missed.
func (ear *Ear) Ready() <-chan struct{} { return ear.ready }

// Freed receives a value when the client should ask for the lock. The value is for Claim.Gone: who
// was called first and has not come, or "".
func (ear *Ear) Freed() <-chan string { return ear.freed }

// Close ends listening. The subscription stays for a moment, so that Overhear can take it over.
func (ear *Ear) Close() { ear.ears.remove(ear) }

// GiveUp is like Close, but ends the subscription at once. It is for a client that did not get the
// lock and has no other caller that waits for it. Otherwise the nodes would take it for one that
// still waits, and call it instead of another client.
func (ear *Ear) GiveUp() {
	s := ear.ears
	s.remove(ear)
	s.mu.Lock()
	defer s.mu.Unlock()
	if ear.closed && !s.closed && s.open[ear.name] == ear {
		s.unsubscribe(ear) // the connections stay for a moment, as after Close
	}
}

// refused takes in how many clients have waited for longer.
func (ear *Ear) refused(ahead int) {
	ear.ears.mu.Lock()
	defer ear.ears.mu.Unlock()
	ear.ahead = ahead
}

// subscribed takes in that node i has confirmed the subscription. Called with ears.mu held.
func (ear *Ear) subscribed(i, quorum int) {
	if ear.listens.Has(i) && !ear.closed && ear.asks == nil {
		// Back after a break, and a call may have been missed.
		ear.askIn(rand.N(time.Duration(ear.ahead+1)*backSpread), "")
	}
	ear.listens |= 1 << i
	if ear.listens.Len() == quorum {
		select {
		case <-ear.ready:
		default:
			close(ear.ready)
		}
	}
}

// told takes in a message from node i about a release: this client's place, who is the first, since
// when that one waits, and the owner token of the lock that was freed. Called with ears.mu held.
func (ear *Ear) told(i int, place, first, since, release string) {
	if place == "0" { // somebody came instead of this client, which has to ask for its place again
		ear.askIn(earGrace, "")
		return
	}
	if release == ear.before {
		return
	}
	if release != ear.release {
		ear.before, ear.release, ear.calls = ear.release, release, 0
	}
	if place == "1" {
		ear.calls |= 1 << i
		switch ear.calls.Len() {
		case ear.ears.engine.Quorum():
			ear.askIn(0, "")
		case 1:
			ear.askIn(earGrace, "")
		}
		return
	}
	if ear.calls != 0 {
		return
	}
	// The time counts on over further releases, if the same client is the first at them: another
	// one may take the lock and free it again and again.
	if first+since != ear.first {
		ear.first, ear.behind = first+since, time.Now()
	}
	ear.askIn(comesNext-time.Since(ear.behind), first)
}

// askIn makes Freed receive gone after that time, unless there is other news by then. Called with
// ears.mu held.
func (ear *Ear) askIn(d time.Duration, gone string) {
	ear.stop()
	ear.gone = gone
	if d <= 0 {
		ear.ask()
		return
	}
	ear.asks = time.AfterFunc(d, func() {
		ear.ears.mu.Lock()
		defer ear.ears.mu.Unlock()
		if !ear.closed {
			ear.ask()
		}
	})
}

// ask makes Freed receive a value now. Called with ears.mu held.
func (ear *Ear) ask() {
	ear.stop()
	select {
	case ear.freed <- ear.gone:
	default:
	}
}

func (ear *Ear) stop() {
	if ear.asks != nil {
		ear.asks.Stop()
		ear.asks = nil
	}
}
