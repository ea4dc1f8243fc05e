package member

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// A member is one node of a group, with all that the client knows about the node.
//
// Its components share one mutex, because one event often changes several of them at once. For
// example, a failed batch opens the circuit breaker and empties both queues.
type member struct {
	group   *Group
	node    redisnode.Node
	index   int
	timeout time.Duration // of a batch

	// notVoting is set if the node's last answer was not a vote. Such a node is not preferred.
	notVoting atomic.Bool

	mu sync.Mutex // guards the fields below, and the state of all components

	sender  sender
	reads   readQueue
	breaker breaker
	pending pendingReleases

	guard    guard
	info     serverInfo
	clock    nodeClock
	backoff  backoff
	health   healthCheck
	notifier notifier
	writeErr error // the node's error reply to the last trial write; see Group.RecordCheck

	closed bool
	idle   chan struct{} // made by close, and closed when nothing is in flight
}

func newMember(g *Group, node redisnode.Node, index int) *member {
	m := &member{group: g, node: node, index: index, timeout: g.settings.NodeTimeout}
	m.sender = sender{m: m, byKey: make(map[string]*Request), lastSent: -maxHoldBack}
	m.sender.runFunc = m.sender.run
	m.reads = readQueue{m: m, limit: baseReadWeight}
	m.guard.m, m.guard.off = m, !g.settings.Guard
	m.guard.replicas.trusted = g.settings.TrustReplicas
	m.breaker.m, m.pending.m, m.info.m, m.clock.m = m, m, m, m
	m.backoff.m, m.health.m, m.notifier.m = m, m, m
	if m.isJoining() {
		m.breaker.failure = ErrJoining
	}
	return m
}

// isJoining reports whether the node is in Settings.Joining.
func (m *member) isJoining() bool { return m.group.settings.Joining.Has(m.index) }

// send runs a batch under the restart guard, and retries after an error, which usually means that a
// connection has died. Every command is idempotent, because it recognises its own owner token.
func (m *member) send(b *sentBatch) error {
	ctx, cancel := context.WithTimeout(context.Background(), m.timeout)
	defer cancel()
	for {
		err := m.guard.run(ctx, &b.batch)
		if !shouldRetry(ctx, err, !b.resent) {
			return err
		}
		b.resent = true
	}
}

// shouldRetry reports whether to repeat a failed call. A call is repeated after its first error,
// and after each stale connection from the pool. Stale connections are closed when they fail, so
// the last try gets a new connection.
func shouldRetry(ctx context.Context, err error, first bool) bool {
	_, stale := errors.AsType[*redisnode.StaleError](err)
	return err != nil && ctx.Err() == nil && (first || stale)
}

// exec sends a batch to the node once, and samples the node's clock from the replies. It recovers
// from panics, because an application's client can have hooks and dialers of its own.
func (m *member) exec(ctx context.Context, batch *redisnode.Batch) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the node's client panicked: %v", p)
		}
	}()
	for i := range batch.Calls {
		batch.Calls[i].Reply, batch.Calls[i].Err, batch.Calls[i].Void = "", nil, false
	}
	batch.Sent = m.group.now()
	if batch.Identity == noInfoID {
		err = m.guard.execNoInfo(ctx, batch)
	} else {
		err = m.node.Exec(ctx, batch)
	}
	if err = asNodeTimeout(err); err == nil {
		batch.Stepped = m.clock.sample(batch, batch.Sent, m.group.now()) || batch.Stepped
	}
	return err
}

// asNodeTimeout turns any timeout into errNodeTimeout. The result does not wrap err, because
// errors.Is(err, context.DeadlineExceeded) must be true only for the caller's own deadline.
func asNodeTimeout(err error) error {
	if err == nil {
		return nil
	}
	var timeout interface{ Timeout() bool }
	switch {
	case err == context.DeadlineExceeded, err == context.Canceled:
		return errNodeTimeout // even the text would be mistaken for the caller's deadline
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled),
		errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%w (%v)", errNodeTimeout, err)
	}
	return err
}

// explainTimeout returns err, or a more specific error if the node has no connection yet. If the
// node is a cluster, the error names the server that did not answer.
func (m *member) explainTimeout(err error) error {
	if node, ok := m.node.(interface{ Connecting() error }); ok {
		if connecting := node.Connecting(); connecting != nil {
			err = connecting
		}
	}
	if node, ok := m.node.(interface{ Explain(error) error }); ok {
		return node.Explain(err)
	}
	return err
}

// close fails all unsent requests. m.idle is closed once those in flight have ended too.
func (m *member) close() {
	m.mu.Lock()
	if m.closed {
		m.mu.Unlock()
		return
	}
	dropped := m.dropUnsent()
	m.closed = true
	m.idle = make(chan struct{})
	m.pending.queue = nil
	for _, timer := range []*time.Timer{m.sender.timer, m.breaker.timer, m.pending.timer} {
		if timer != nil {
			timer.Stop()
		}
	}
	m.health.stop()
	m.signalIdle()
	m.mu.Unlock()
	answerAll(dropped, Answer{Err: errClosed, unsent: true})
}

// dropUnsent empties both queues, and returns the requests that the caller must answer. Called with
// m.mu held.
func (m *member) dropUnsent() []*Request {
	return append(m.sender.dropUnsent(), m.reads.dropAll()...)
}

// signalIdle closes the channels that Group.Close waits on, if no work is left. Called with m.mu
// held.
func (m *member) signalIdle() {
	s := &m.sender
	if s.drained != nil && len(s.byKey) == 0 {
		closeOnce(s.drained)
	}
	if m.idle != nil && len(s.batches) == 0 && !s.starting && m.breaker.probes == 0 &&
		!m.health.running && len(m.reads.batches) == 0 {
		closeOnce(m.idle)
	}
}

// closeOnce closes c unless it is closed already. The caller must hold the lock that guards c.
func closeOnce(c chan struct{}) {
	select {
	case <-c:
	default:
		close(c)
	}
}
