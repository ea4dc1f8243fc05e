package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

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
	p := &poll{engine: e, question: askFree}
	message := e.releaseMessage(new(releaseParcel), Keys{Name: name, Token: token})
	if err := p.ask(ctx, message, nodes, 0, e.set.NodeTimeout); err != nil {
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
