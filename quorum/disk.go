package quorum

import (
	"context"
	"slices"
)

// LacksAppendOnlyFile reports whether the nodes that answer all say that they have no append-only
// file. A write is then on no disk until the next snapshot, if any. It blocks for at most
// NodeTimeout, or until ctx ends.
func (e *Engine) LacksAppendOnlyFile(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, e.NodeTimeout())
	defer cancel()
	mayHave := make([]bool, len(e.nodes))
	errs, _ := e.reader.all(ctx, func(ctx context.Context, node int) error {
		server, err := e.nodes[node].Describe(ctx)
		mayHave[node] = err == nil && !server.NoAppendOnlyFile
		return err
	})
	return len(errs) < len(e.nodes) && !slices.Contains(mayHave, true)
}
