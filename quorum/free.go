package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/round"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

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
	ctx context.Context, name, token string, asked vote.Set,
) ([]FreeResult, error) {
	if token == script.EmptyToken {
		token = ""
	}
	r := &round.Round{Nodes: e.nodes, Kind: freeKind}
	cmd := e.nodes.Commands().Free(name, token)
	if err := r.Run(ctx, cmd, asked, 0, e.nodes.RequestTimeout()); err != nil {
		return nil, err
	}
	all := make([]FreeResult, e.nodes.Len())
	for i := range all {
		a := r.Answer(i)
		reply := r.Reply(a)
		all[i] = FreeResult{Freed: a.Err == nil && reply.Letter == script.Done,
			Holder: reply.Holder, Left: reply.Left, Err: a.Err}
	}
	return all, nil
}
