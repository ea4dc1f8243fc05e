package jobstore

import (
	"context"
	"slices"
)

// LacksAppendOnlyFile reports whether the nodes that answer all say that they have no append-only
// file. A write is then on no disk until the next snapshot, if any. It blocks for at most
// NodeTimeout, or until ctx ends.
func (s *Store) LacksAppendOnlyFile(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.nodes.RequestTimeout())
	defer cancel()
	mayHave := make([]bool, s.nodes.Len())
	errs, _ := s.all(ctx, func(ctx context.Context, node int) error {
		// go-redis would keep waiting for a silent minority after ctx is canceled.
		var has bool
		done := make(chan error, 1)
		go func() {
			server, err := s.nodes.Node(node).Describe(ctx)
			has = err == nil && !server.NoAppendOnlyFile
			done <- err
		}()
		select {
		case err := <-done:
			mayHave[node] = has
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return len(errs) < s.nodes.Len() && !slices.Contains(mayHave, true)
}
