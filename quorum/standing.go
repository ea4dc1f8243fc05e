package quorum

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

var errNotMet = errors.New("has not answered yet")

// Standing returns the state of a node as the messages so far and the steady contact have shown it.
// It asks nobody and does not block. The report has no Latency.
func (e *Engine) Standing(node int) NodeReport {
	s := e.senders[node]
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal := cmp.Or(s.facts.refusal, s.guard.refusal)
	switch {
	case s.closed:
		return NodeReport{Err: errClosed}
	case s.breaker.failing != nil:
		return NodeReport{Err: s.breaker.failing}
	case refusal == nil && !(s.facts.known && (s.guard.met || s.guard.off)):
		return NodeReport{Err: errNotMet}
	}
	return s.complete(NodeReport{Reachable: true}, refusal)
}

// Check brings the Standing of a node up to date and returns it. Unlike Survey it costs a node that
// votes one small message, and does not wait for one that is known to fail. It blocks for twice
// NodeTimeout at most, or until ctx ends.
func (e *Engine) Check(ctx context.Context, node int) NodeReport {
	// No ticks of the job without a name: it reads nothing, and goes the way of all messages.
	key := e.registerKey("ql:job:")
	message := newCommand(script.Ticks, key, e.lockKey("ql:run:"), key, e.args.node, 0, "")
	p, sent := &poll{engine: e, question: askTicks}, time.Now()
	if err := p.ask(ctx, message, 1<<node, 0, e.set.NodeTimeout); err != nil {
		return NodeReport{Err: err}
	}
	latency := time.Since(sent)
	if _, errs := p.sum(); len(errs) > 0 {
		return NodeReport{Err: errs[0].Err, Reachable: redisnode.IsErrorReply(errs[0].Err), Latency: latency}
	}
	if e.Standing(node).Err != nil { // that may be over: an operator can let it vote
		askEach(ctx, e, 1<<node, (*sender).report)
	}
	r := e.Standing(node)
	r.Latency = latency
	return r
}
