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
	refusal := cmp.Or(s.facts.refusal, s.guard.refusal, s.checked)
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
	p, sent := &poll{engine: e, question: askWritable}, time.Now()
	if err := p.ask(ctx, e.trialWrite(), 1<<node, 0, e.set.NodeTimeout); err != nil {
		return NodeReport{Err: err}
	}
	latency := time.Since(sent)
	var refusal error
	if _, errs := p.sum(); len(errs) > 0 {
		if refusal = errs[0].Err; !redisnode.IsErrorReply(refusal) {
			return NodeReport{Err: refusal, Latency: latency}
		}
	}
	s := e.senders[node]
	s.mu.Lock()
	s.checked = refusal
	s.mu.Unlock()
	if refusal != nil {
		return NodeReport{Err: refusal, Reachable: true, Latency: latency}
	}
	if e.Standing(node).Err != nil { // that may be over: an operator can let it vote
		askEach(ctx, e, 1<<node, (*sender).report)
	}
	r := e.Standing(node)
	r.Latency = latency
	return r
}

var askWritable = &question{script.ParseRelease, never}

// trialWrite is a message that changes nothing, and that a node refuses if it takes no writes. Such
// a node answers all questions, but gives no vote.
func (e *Engine) trialWrite() *Command {
	key := e.lockKey("ql:writable")
	return newCommand(script.Writable, key, key)
}
