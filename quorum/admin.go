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
// or until ctx ends. Nodes that have not answered by then have an error.
func (e *Engine) Survey(ctx context.Context) []NodeReport { return e.group.Survey(ctx) }

// Standing returns the state of a node as earlier requests and health checks have shown it. It
// sends nothing and does not block. The report has no Latency.
func (e *Engine) Standing(node int) NodeReport { return e.group.CachedReport(node) }

// Check updates the state of a node and returns it. Unlike Survey, it sends a voting node only one
// small command, and it does not wait for a node that is known to fail. It blocks for at most twice
// NodeTimeout, or until ctx ends.
func (e *Engine) Check(ctx context.Context, node int) NodeReport {
	p, sent := &round{engine: e, question: askWritable}, time.Now()
	if err := p.ask(ctx, e.commands.Writable(), 1<<node, 0, e.settings.NodeTimeout); err != nil {
		return NodeReport{Err: err}
	}
	latency := time.Since(sent)
	var writeErr error
	if _, errs := p.sum(); len(errs) > 0 {
		if writeErr = errs[0].Err; !redisnode.IsErrorReply(writeErr) {
			return NodeReport{Err: writeErr, Latency: latency}
		}
	}
	r := e.group.RecordCheck(ctx, node, writeErr)
	r.Latency = latency
	return r
}

// Admit lets the given nodes vote at once. It is for an operator who knows that they lost no lock
// that is still held. It blocks as Survey does. errs lists the nodes that could not be admitted.
func (e *Engine) Admit(ctx context.Context, nodes Set) (errs []NodeErr) {
	for i, err := range e.group.Admit(ctx, nodes) {
		if err != nil {
			errs = append(errs, NodeErr{Node: i, Err: err})
		}
	}
	return errs
}

// An Inspection is what one node knows of a name.
type Inspection struct {
	Holder   string // owner token
	Left     time.Duration
	Register uint64
	Err      error
}

// Inspect asks every node what it knows of a name. It blocks until all have answered, at most
// NodeTimeout, or until ctx ends. Then the error is that of ctx, and the result still has what the nodes
// had answered by then.
func (e *Engine) Inspect(ctx context.Context, name string) ([]Inspection, error) {
	p := &round{engine: e, question: askInspect}
	err := p.ask(ctx, e.commands.Inspect(name), 1<<len(e.nodes)-1, 0, e.settings.NodeTimeout)
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]Inspection, len(p.answers))
	for i := range all {
		a := &p.answers[i]
		reply := a.reply(p.question)
		all[i] = Inspection{Holder: reply.Holder, Left: reply.Left,
			Register: reply.Register, Err: a.err}
		if a.said == "" && a.err == nil {
			all[i].Err = redisnode.ErrTimeout
		}
	}
	return all, err
}

// Strongest returns the owner token that is on the most nodes, on how many, and how long it takes
// until a majority of the nodes is free if it is not renewed.
func Strongest(seen []Inspection) (holder string, nodes int, left time.Duration) {
	votes := make([]Vote, len(seen))
	free, silent := 0, 0
	for i, s := range seen {
		switch {
		case NoAnswerInTime(s.Err):
			silent++
		case s.Err != nil:
		case s.Holder != "":
			votes[i] = Vote{Kind: Refused, Holder: s.Holder}
		default:
			free++
		}
	}
	nodes, holder = vote.Strongest(votes)
	var lefts []time.Duration
	for _, s := range seen {
		if s.Err == nil && s.Holder == holder && holder != "" {
			lefts = append(lefts, s.Left)
		}
	}
	return holder, nodes, vote.UntilFree(lefts, free, silent, Majority(len(seen)))
}

// A Freed is what happened to a key that an operator wanted to free.
type Freed struct {
	Freed  bool
	Holder string // another's owner token, which was found and left alone
	Left   time.Duration
	Err    error // the node did not say
}

// Free frees a name that somebody else holds. It is for an operator who knows that the holder is
// dead or wrong. On each node in the set it deletes the key only if that still has this owner
// token. It blocks until all have answered, at most NodeTimeout, or until ctx ends. The result has
// one element for each node of the engine; those of other nodes are zero.
func (e *Engine) Free(ctx context.Context, name, token string, nodes Set) ([]Freed, error) {
	if token == script.Empty {
		token = ""
	}
	p := &round{engine: e, question: askFree}
	message := e.commands.Release(new(command.ReleaseBuffer), name, token, 0, false)
	if err := p.ask(ctx, message, nodes, 0, e.settings.NodeTimeout); err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]Freed, len(p.answers))
	for i := range all {
		a := &p.answers[i]
		reply := a.reply(p.question)
		all[i] = Freed{Freed: a.err == nil && reply.Letter == script.Done,
			Holder: reply.Holder, Left: reply.Left, Err: a.err}
	}
	return all, nil
}
