package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Survey asks every node for its state. It blocks until all have answered, for at most NodeTimeout,
// or until ctx ends, but only briefly for a silent minority. Nodes that have not answered by then
// have an error.
func (e *Engine) Survey(ctx context.Context) []NodeReport { return e.group.Survey(ctx) }

// CachedReport returns the state of a node as earlier requests and health checks have shown it. It
// sends nothing and does not block. The report has no Latency.
func (e *Engine) CachedReport(node int) NodeReport { return e.group.CachedReport(node) }

// Check updates the state of a node and returns it. Unlike Survey, it sends a voting node only one
// small command, and it does not wait for a node that is known to fail. It blocks for at most twice
// NodeTimeout, or until ctx ends.
func (e *Engine) Check(ctx context.Context, node int) NodeReport {
	if e.Joining().Has(node) {
		return e.CachedReport(node)
	}
	r, sent := &round{engine: e, kind: writableKind}, time.Now()
	if err := r.run(ctx, e.commands.Writable(), 1<<node, 0, e.limits.RequestTimeout); err != nil {
		return NodeReport{Err: err}
	}
	latency := time.Since(sent)
	var writeErr error
	if _, errs := r.result(); len(errs) > 0 {
		if writeErr = errs[0].Err; !redisnode.IsErrorReply(writeErr) {
			return NodeReport{Err: writeErr, Latency: latency}
		}
	}
	report := e.group.RecordCheck(ctx, node, writeErr)
	report.Latency = latency
	return report
}

// Admit lets the given nodes vote at once. It is for an operator who knows that they lost no lock
// that is still held. It blocks until all have answered, for at most NodeTimeout, or until ctx
// ends. errs lists the nodes that could not be admitted.
//
// An admitted node restarts its fencing counters at its own clock plus MaxTTL. So for that long the
// nodes answer with different tokens, and an acquire needs an extra round. One large number for all
// nodes would avoid that, but a node that lost its data a moment later would restart below it.
func (e *Engine) Admit(ctx context.Context, nodes vote.Set) (errs []NodeErr) {
	for i, err := range e.group.Admit(ctx, nodes) {
		if err != nil {
			errs = append(errs, NodeErr{Node: i, Err: err})
		}
	}
	return errs
}

// An Inspection is one node's state of a lock.
type Inspection struct {
	Holder   string        // owner token
	Left     time.Duration // the TTL of the key
	Register uint64        // the fencing counter
	Err      error
}

// Inspect reads the state of a lock from every node. It blocks until all have answered, for at most
// NodeTimeout, or until ctx ends, but only briefly for a silent minority. If ctx ends, Inspect
// returns its error together with the answers received so far.
func (e *Engine) Inspect(ctx context.Context, name string) ([]Inspection, error) {
	r := &round{engine: e, kind: inspectKind}
	err := r.readAll(ctx, e.commands.Inspect(name))
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]Inspection, len(r.answers))
	for i := range all {
		a := &r.answers[i]
		reply := a.reply(r.kind)
		all[i] = Inspection{Holder: reply.Holder, Left: reply.Left,
			Register: reply.Counter, Err: a.err}
		if a.text == "" && a.err == nil {
			all[i].Err = e.group.TimeoutErr(i)
		}
	}
	return all, err
}

// Strongest returns the owner token that is on the most nodes, the number of those nodes, and the
// time until a majority of the nodes is free unless the lock is renewed.
func Strongest(seen []Inspection) (holder string, nodes int, left time.Duration) {
	votes := make([]vote.Vote, len(seen))
	free, silent := 0, 0
	for i, s := range seen {
		switch {
		case NoAnswerInTime(s.Err):
			silent++
		case s.Err != nil: // a failed node is neither free nor held
		case s.Holder != "":
			votes[i] = vote.Vote{Kind: vote.Refused, Holder: s.Holder}
		default:
			free++
		}
	}
	nodes, holder = vote.Strongest(votes)
	var remaining []time.Duration
	for _, s := range seen {
		if s.Err == nil && s.Holder == holder && holder != "" {
			remaining = append(remaining, s.Left)
		}
	}
	return holder, nodes, vote.UntilFree(remaining, free, silent, vote.Majority(len(seen)))
}

// TokenOf returns the fencing token of a holder, judging by the counters of the nodes with its key.
// A node that got the key later, as by a repair, can have a larger counter from its floor. So the
// most common counter counts, and of equally common ones the smallest. That can be wrong if no
// majority of all nodes shows it: a node that missed the previous holder can have a smaller one.
func TokenOf(seen []Inspection, holder string) (token uint64) {
	nodes := make(map[uint64]int, len(seen)) // by counter
	for _, s := range seen {
		if s.Holder == holder && s.Register != 0 {
			nodes[s.Register]++
		}
	}
	for counter, n := range nodes {
		if n > nodes[token] || n == nodes[token] && counter < token {
			token = counter
		}
	}
	return token
}

// A FreeResult is one node's result of Free.
type FreeResult struct {
	Freed  bool
	Holder string // a different owner token that was found and left in place
	Left   time.Duration
	Err    error // why the node did not answer
}

// Free releases a lock that another client holds. It is for an operator who knows that the holder
// is dead or faulty. On each of the given nodes, it deletes the key only if the key still has this
// owner token. It blocks until all have answered, for at most NodeTimeout, or until ctx ends. The
// result has one element for each node of the engine, which is zero for a node that was not asked.
func (e *Engine) Free(
	ctx context.Context, name, token string, nodes vote.Set,
) ([]FreeResult, error) {
	if token == script.EmptyToken {
		token = ""
	}
	r := &round{engine: e, kind: freeKind}
	cmd := e.commands.Release(new(command.ReleaseBuffer), name, token, 0, command.NotifyWaiters)
	if err := r.run(ctx, cmd, nodes, 0, e.limits.RequestTimeout); err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make([]FreeResult, len(r.answers))
	for i := range all {
		a := &r.answers[i]
		reply := a.reply(r.kind)
		all[i] = FreeResult{Freed: a.err == nil && reply.Letter == script.Done,
			Holder: reply.Holder, Left: reply.Left, Err: a.err}
	}
	return all, nil
}
