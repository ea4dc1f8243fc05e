package member

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/notify"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// This file is the direct path: a lone caller sends its request on its own goroutine. Waking a
// worker and being woken by it costs about as much as a round trip on loopback.
//
// That needs our own pool, which can abort a call, and a single node. With several nodes, a caller
// would wait for a node that the majority does not need.

// Send is Submit for a caller that has nothing to do but wait for the answer. It may block until
// the Receiver has that answer, r's deadline passes or ctx ends. If r asks for a vote, interrupt
// also ends the wait. The Receiver gets its answer in any case.
func (g *Group) Send(ctx context.Context, r *Request) {
	s := &g.members[r.node].sender
	if !s.add(r) {
		return
	}
	if g.onePool && ctx.Err() == nil {
		if b := s.takeIfAlone(r); b != nil {
			s.sendDirectly(ctx, b)
			return
		}
	}
	g.workers.run(s.runFunc)
}

// interrupt makes each Send that waits for a vote return. Call it after closing stopped.
func (g *Group) interrupt() {
	for _, m := range g.members {
		m.mu.Lock()
		for _, b := range m.sender.batches {
			if b.direct != nil && b.requests[0].guarded {
				b.direct.Abort()
			}
		}
		m.mu.Unlock()
	}
}

// isAlone reports whether r is the only request to a near node, and the last batch had only one
// too. Concurrent callers gain more from sharing batches. Called with m.mu held.
func (s *sender) isAlone(r *Request) bool {
	onlyOneQueued := len(s.queue) == 1 && s.queue[0] == r && !r.answered
	isQuiet := len(s.batches) == 0 && s.lastSize == 1
	return onlyOneQueued && isQuiet && s.rtt.maxInFlight() == 1
}

// takeIfAlone returns a batch of r for its caller to send, or nil if a worker must send r.
func (s *sender) takeIfAlone(r *Request) *sentBatch {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	if notify.IsClosed(s.m.stopped) { // interrupt may have been called already
		return nil
	}
	if !s.isAlone(r) {
		return nil
	}
	b := s.nextBatch(time.Now())
	if b != nil {
		b.direct = redisnode.NewAbortable(b.sentAt.Add(b.timeout))
	}
	return b
}

// sendDirectly runs b under the restart guard, once. After an error or an abort, a worker takes
// over.
func (s *sender) sendDirectly(ctx context.Context, b *sentBatch) {
	if ctx.Done() != nil {
		defer context.AfterFunc(ctx, b.direct.Abort)()
	}
	if err := s.m.runOnce(b.direct, b); err != nil {
		s.m.workers.run(func() { s.takeOver(b, err) })
		return
	}
	s.finishDirect(b, nil)
}

// takeOver treats a failed or aborted batch like one whose connection has died, and sends it again
// if its request has time left. The circuit breaker thus opens only if the node itself fails.
func (s *sender) takeOver(b *sentBatch, err error) {
	s.m.mu.Lock()
	awaited := b.hasUnanswered()
	s.m.mu.Unlock()
	if awaited && time.Since(b.sentAt) < b.timeout {
		b.resent = true
		err = s.m.send(b)
	}
	s.finishDirect(b, err)
}

// finishDirect delivers the answer, and starts a worker for the requests that were queued
// meanwhile. It does so even if a callback panics, because the caller may recover.
func (s *sender) finishDirect(b *sentBatch, err error) {
	m := s.m
	defer func() {
		m.mu.Lock()
		if err == nil {
			b.reset()
			s.spare = b
		}
		start := s.needsWorker()
		m.signalIdle()
		m.mu.Unlock()
		if start {
			m.workers.run(s.runFunc)
		}
	}()
	s.deliver(b, err)
}
