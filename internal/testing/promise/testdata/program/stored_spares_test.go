package main

import (
	"context"
	"testing"

	"github.com/quorumlock/quorumlock/redlock"
)

// wantSpare checks that a lock whose key was evicted still has its holder.
func (s *stored) wantSpare(ctx context.Context, t *testing.T) {
	t.Helper()
	if s.EvictedToken == 0 {
		return
	}
	must(t, allowEviction(ctx, s.addrs))
	client := s.connect(t, "reads spares")
	awaitNodes(ctx, client)
	status, err := answered(ctx, func() (redlock.Status, error) {
		return client.Inspect(ctx, "evicted")
	})
	if err != nil || status.Holder != "gone" {
		t.Errorf("Inspect(evicted) says holder %q, %v; want gone", status.Holder, err)
	}
}

// wantTokenAboveTop checks that the next token exceeds that of an evicted counter.
func (s *stored) wantTokenAboveTop(ctx context.Context, t *testing.T) {
	t.Helper()
	if s.EvictedToken == 0 {
		return
	}
	lock, err := s.connect(t, "reads tops").Lock(ctx, "evicted")
	must(t, err)
	if lock.Token() <= s.EvictedToken {
		t.Errorf("evicted has token %d after %d, want a larger one", lock.Token(), s.EvictedToken)
	}
}
