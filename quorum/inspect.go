package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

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
	p := &poll{engine: e, question: askInspect}
	err := p.ask(ctx, e.inspectMessage(name), 1<<len(e.senders)-1, 0, e.set.NodeTimeout)
	p.mu.Lock()
	defer p.mu.Unlock()
	all := make([]Inspection, len(p.answers))
	for i := range all {
		a := &p.answers[i]
		reply := a.reply(p.question)
		all[i] = Inspection{Holder: reply.Holder, Left: reply.Left,
			Register: reply.Register, Err: a.err}
		if a.said == "" && a.err == nil {
			all[i].Err = errNodeTimeout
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
