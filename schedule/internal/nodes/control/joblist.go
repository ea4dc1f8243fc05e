package control

import (
	"context"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// maxCopyFailures is how often a replica tries in vain to copy the job list, at most. Each try
// reads all lists, and a node that refuses writes may do so for long.
const maxCopyFailures = 6

// A jobListCopier copies the job list to each node once, when the node first answers this replica.
// Replicas announce only their own jobs. Without the copy, a job that no running replica has would
// disappear from the list when the nodes are replaced, even if it is paused.
type jobListCopier struct {
	complete vote.Set // nodes that have had every job
	failures int
}

// copyTo copies the list to the nodes that answered a poll, unless they have had it. It blocks
// until the nodes have answered or timed out, or until ctx ends.
func (c *jobListCopier) copyTo(ctx context.Context, store *jobstore.Store, poll ledger.Controls) {
	var to vote.Set
	for i, node := range poll {
		if node != nil && !c.complete.Has(i) {
			to |= 1 << i
		}
	}
	if to == 0 || len(poll) == 1 || c.failures >= maxCopyFailures {
		return
	}
	complete := store.CopyJobList(ctx, to)
	c.complete |= complete
	if complete != to {
		c.failures++
	}
}
