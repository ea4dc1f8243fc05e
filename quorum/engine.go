package quorum

import (
	"context"
	"errors"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// Settings configure an Engine. Package redlock validates them and fills in the defaults.
type Settings struct {
	NodeTimeout time.Duration // how long one node may take to answer
	MaxTTL      time.Duration // the longest TTL that a lock may ask for
	DriftFactor float64       // of claims, and how fast clocks may be corrected
	Prefix      string
	Clock       clock.Clock

	// Guard: a node that lost its memory gives no vote for MaxTTL. TrustReplicas: a node with
	// replicas votes also without min-replicas-to-write.
	Guard, TrustReplicas bool

	// LookOnly: asking a node for its state writes nothing there. So the wait of a node with a new
	// memory does not begin because somebody looked.
	LookOnly bool

	// OwnStep is called when our own clocks stood still for d, as in a suspended machine.
	OwnStep func(d time.Duration)

	// Warn is called with what an operator should know about a node, once for each text.
	Warn func(node int, text string)

	// Met is called for each node after the first contact, with how long it gives no vote yet; and
	// again when it has a new memory and therefore gives none for a while.
	Met func(node int, left time.Duration, first bool)

	// Trouble is called when a node begins to fail, and with a nil error when it answers again.
	Trouble func(node int, err error)
}

// An Engine asks a fixed set of nodes. Its methods may be called concurrently.
type Engine struct {
	set       Settings
	nodes     []Node
	senders   []*sender
	preferred preferred
	last      atomic.Int64 // the last fencing token proposed

	serversMu sync.Mutex      // guards servers and said
	servers   map[string]int  // run id: index of the node that votes for it
	said      map[string]bool // warnings that were given

	weighing      chan struct{} // a mutex: one goroutine at a time decides whose clock stepped
	ourStep       time.Duration // the last step of our own clocks; guarded by weighing
	ourStepAt     time.Duration // when that was, on the monotonic clock; guarded by weighing
	trouble       func(node int, err error)
	largest       atomic.Pointer[millis] // the largest MaxTTL seen on any node
	acquires      latest[acquireTerms]
	claims        latest[claimTerms]
	commits       latest[commitTerms]
	subscriptions subscriptions
	seed          maphash.Seed // see waiterChannel
	workers       workers
	count         Counters
	args          sharedArgs
	nodeKey       string // of the node hash

	began    time.Time     // deadlines count from here
	stopped  chan struct{} // no attempt goes on after this is closed
	stopOnce sync.Once
}

// ErrStopped is the error of attempts that were under way when the engine was stopped.
var ErrStopped = errors.New("quorum: engine stopped")

// sharedArgs are arguments that are the same in all commands of a client. They are converted to
// interface values once.
type sharedArgs struct {
	node      any // key of the node hash
	allowance any // how far a proposed token may be ahead of a node's clock, us
	floorAge  any // us
	marksLife any // the TTL of a hash that has the mark of a leader, ms
	maxTTL    any // ms
}

// Counters count events, so that tests can check what they have covered.
type Counters struct {
	Splits, Yields, Plants, Raises, Late, Repeats atomic.Int64
}

// New makes an engine of nodes that are independent of each other.
func New(nodes []Node, set Settings) *Engine {
	e := &Engine{set: set, nodes: nodes, began: time.Now(), stopped: make(chan struct{}),
		weighing: make(chan struct{}, 1), seed: maphash.MakeSeed(),
		nodeKey: set.Prefix + "ql:node"}
	e.args = sharedArgs{
		node:      e.nodeKey,
		allowance: (set.MaxTTL / 2).Microseconds(),
		floorAge:  floorAge.Microseconds(),
		marksLife: ceilMillis(leaderMarkLife),
		maxTTL:    ceilMillis(set.MaxTTL),
	}
	e.largest.Store(newMillis(set.MaxTTL))
	e.trouble = func(node int, err error) {
		if set.Trouble != nil {
			set.Trouble(node, err)
		}
	}
	for i, node := range nodes {
		e.senders = append(e.senders, newSender(e, node, i, e.trouble))
	}
	e.preferred.choose(len(nodes), e.Quorum())
	e.subscriptions.engine = e
	e.workers = newWorkers(e.stopped)
	return e
}

// moment converts t to the form in which requests keep their deadlines: the time since the engine
// was made. That takes a third of the memory of a time.Time, and a lock and its unlock have ten
// requests on five nodes. t must have a monotonic reading.
func (e *Engine) moment(t time.Time) time.Duration { return t.Sub(e.began) }

// at converts a moment back to a time.
func (e *Engine) at(moment time.Duration) time.Time { return e.began.Add(moment) }

// maxMaxTTL is the largest MaxTTL of other users that a node is believed: a week. Without a bound,
// one node that answers nonsense could take the votes of all others away for ever.
const maxMaxTTL = 7 * 24 * time.Hour

// millis is a MaxTTL together with the arguments that are sent for it, which are so made only once.
type millis struct {
	d     time.Duration
	boxed any
	life  any // the TTL of a register's key, ms
}

func newMillis(d time.Duration) *millis {
	return &millis{d, ceilMillis(d), ceilMillis(registerLife(d) + registerStep)}
}

// noteMaxTTL takes note of the largest MaxTTL that a node has seen from its users.
func (e *Engine) noteMaxTTL(d time.Duration) {
	d = min(d, maxMaxTTL)
	for {
		old := e.largest.Load()
		if d <= old.d || e.largest.CompareAndSwap(old, newMillis(d)) {
			return
		}
	}
}

// Nodes is the number of configured nodes.
func (e *Engine) Nodes() int { return len(e.nodes) }

// Quorum is the majority of the configured nodes.
func (e *Engine) Quorum() int { return Majority(len(e.nodes)) }

// Node is the i-th node.
func (e *Engine) Node(i int) Node { return e.nodes[i] }

// NodeName is the name of the i-th node.
func (e *Engine) NodeName(i int) string { return e.nodes[i].Name() }

// Connects reports whether the nodes are asked over connections, so that a silence may be that of a
// connection and not of the node. Nodes in memory, for tests, have none: what is lost there is lost.
func (e *Engine) Connects() bool {
	_, ok := e.nodes[0].(*RedisNode)
	return ok
}

// Recovers waits until a majority of the nodes answers again after a silence. It looks after each
// pause. It returns false if that is not so when ctx ends or over is closed.
func (e *Engine) Recovers(ctx context.Context, pause time.Duration, over <-chan struct{}) bool {
	look := time.NewTicker(pause)
	defer look.Stop()
	for {
		select {
		case <-look.C:
		case <-ctx.Done():
			return false
		case <-over:
			return false
		}
		if e.answering().Len() >= e.Quorum() {
			return true
		}
	}
}

// answering are the nodes that are not known to fail.
func (e *Engine) answering() (nodes Set) {
	for i, s := range e.senders {
		if !s.isFailing() {
			nodes |= 1 << i
		}
	}
	return nodes
}

// Counters returns the engine's counters. They go on counting.
func (e *Engine) Counters() *Counters { return &e.count }

// Validity returns how long a claim with this TTL, whose round began at started, is still good now.
func (e *Engine) Validity(ttl time.Duration, started clock.Reading) time.Duration {
	return Validity(ttl, e.set.Clock.Now().Since(started), e.set.DriftFactor)
}

// Stop ends all attempts with ErrStopped. Releases still go out.
func (e *Engine) Stop() { e.stopOnce.Do(func() { close(e.stopped) }) }

func (e *Engine) isStopped() bool {
	select {
	case <-e.stopped:
		return true
	default:
		return false
	}
}

// Close stops the engine, sends the messages that are still queued, and closes the nodes'
// connections. It blocks until that is done or ctx ends.
func (e *Engine) Close(ctx context.Context) error {
	e.Stop()
	e.subscriptions.close()
	for _, s := range e.senders {
		select {
		case <-s.drain():
		case <-ctx.Done():
		}
	}
	for _, s := range e.senders {
		s.close()
	}
	var errs []error
	for _, node := range e.nodes {
		errs = append(errs, node.Close())
	}
	for _, s := range e.senders {
		select {
		case <-s.idle:
		case <-ctx.Done():
		}
	}
	return errors.Join(errs...)
}

// ceilMillis returns d in milliseconds, as Redis takes it. It rounds up, because a key may live
// longer than its holder believes, but never shorter.
func ceilMillis(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}
