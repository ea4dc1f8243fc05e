package jobstore

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// AnnounceElection lists an election on every node for a day. It does not block and reports no
// outcome. No vote depends on the list.
func (s *Store) AnnounceElection(name string) {
	s.submit(&pendingWrite{command: s.commands.AnnounceElection(name)})
}

// ElectionNames returns the elections that any node lists, and when each was last announced. It
// blocks and fails as JobNames does.
func (s *Store) ElectionNames(
	ctx context.Context,
) (seen map[string]time.Time, errs []NodeErr, err error) {
	seen = make(map[string]time.Time)
	var mu sync.Mutex // guards seen
	errs, err = s.all(ctx, func(ctx context.Context, node int) error {
		return s.readList(ctx, node, s.commands.ListElections, func(page []jobscript.ListedJob) {
			mu.Lock()
			defer mu.Unlock()
			keepNewest(seen, page)
		})
	})
	return seen, errs, err
}
