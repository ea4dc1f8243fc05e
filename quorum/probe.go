package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

const (
	probeFirst = 10 * time.Millisecond
	probeMost  = redisnode.ProbeEvery
	maxProbes  = redisnode.MaxProbes // under way at once, where a client ignores deadlines
)

// A probe asks a failing node whether it is back, by an empty batch at growing intervals. It does
// so even if nobody wants the node at present, because keys may have to be freed there.
type probe struct {
	timer *time.Timer
	gap   time.Duration
	out   int
}

// begin is called with l.mu held.
func (p *probe) begin(l *lane) {
	p.gap = probeFirst
	if p.timer == nil {
		p.timer = time.AfterFunc(p.gap, l.probeNode)
		return
	}
	p.timer.Reset(p.gap)
}

// askWhetherBack is for calls that ask a node directly and not through its queue. If they find that
// it is back, it is back for everybody at once, and not only after the next probe. It waits for the
// node for at most NodeTimeout.
func (l *lane) askWhetherBack() {
	if l.isFailing() {
		l.probeNode()
	}
}

// probeNode asks a failing node once.
func (l *lane) probeNode() {
	l.mu.Lock()
	if l.closed || l.failing == nil {
		l.mu.Unlock()
		return
	}
	l.probe.gap = min(2*l.probe.gap, probeMost)
	l.probe.timer.Reset(l.probe.gap)
	if l.probe.out >= maxProbes {
		l.mu.Unlock()
		return
	}
	l.probe.out++
	l.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), l.timeout)
	err := l.exec(ctx, &Batch{})
	cancel()
	if err == nil {
		err = l.meetAgain()
	}

	l.mu.Lock()
	back := err == nil && l.failing != nil && !l.closed
	if back {
		l.failing = nil
		l.probe.timer.Stop()
	} else if err != nil && l.failing != nil {
		l.failing = err
	}
	l.mu.Unlock()
	if back {
		l.trouble(l.index, nil)
		l.payDebts()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.probe.out--
	l.checkIdle()
}

// introductions is how many messages it takes at the most to meet a node.
const introductions = 4

// meetAgain asks a node that is back which memory it has. If that is new, its wait begins now, and
// not only when somebody wants its vote. It is done before messages are sent again: each of these
// would have to do it in its own time, and if the node is far away, that does not suffice.
func (l *lane) meetAgain() error {
	l.mu.Lock()
	if l.failing == nil { // another probe was faster
		l.mu.Unlock()
		return nil
	}
	l.facts.due = true // the address may lead to another server now
	l.guard.identity, l.guard.rest = "", rest{}
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), introductions*l.timeout)
	defer cancel()
	_, err := l.introduce(ctx)
	return err
}
