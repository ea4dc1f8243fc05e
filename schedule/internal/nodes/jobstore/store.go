package jobstore

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/nodes/round"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Store reads and writes the records of jobs on all nodes. Its methods may be called
// concurrently.
type Store struct {
	nodes    *member.Group
	engine   *quorum.Engine
	commands *jobcommand.Builder
}

// New returns the Store on the nodes of an engine.
func New(nodes *member.Group, engine *quorum.Engine) *Store {
	return &Store{nodes, engine, jobcommand.NewBuilder(nodes.Commands())}
}

// Nodes returns the nodes that have the records.
func (s *Store) Nodes() *member.Group { return s.nodes }

// CheckNode tries a write on a node, and returns the node's state. It blocks like round.Check.
func (s *Store) CheckNode(ctx context.Context, node int) guard.NodeReport {
	return round.Check(ctx, s.nodes, node)
}

// A NodeErr is the reason why a node did not answer.
type NodeErr = member.NodeErr

// all calls read for all nodes at once, and returns when all calls have. It cancels the calls
// when ctx ends, when the engine stops, and soon after a majority has succeeded: a scan reads
// while it has the claim lock, so one slow node would hold up the job's ticks. errs names the nodes
// whose calls failed. err is ErrStopped, or the error of ctx if no majority succeeded.
func (s *Store) all(
	ctx context.Context, read func(ctx context.Context, node int) error,
) (errs []NodeErr, err error) {
	results := make([]error, s.nodes.Len())
	_, stopped := s.nodes.Gather(ctx, member.Gathering{Nodes: s.nodes.All(), Wait: s.readWait,
		Stop: s.nodes.Stopped(), Call: func(ctx context.Context, node int) bool {
			results[node] = read(ctx, node)
			return results[node] == nil
		}})
	for i, nodeErr := range results {
		if nodeErr != nil {
			errs = append(errs, NodeErr{Node: i, Err: nodeErr})
		}
	}
	switch {
	case stopped:
		return errs, member.ErrStopped
	case len(results)-len(errs) < s.nodes.Quorum():
		return errs, ctx.Err()
	}
	return errs, nil
}

// readWait is the minority wait of a read. It is always limited, because a read can have several
// requests.
func (s *Store) readWait(pending vote.Set, took time.Duration) (_ time.Duration, limited bool) {
	if left, limited := s.nodes.MinorityWaitLeft(pending, took); limited {
		return left, true
	}
	return s.nodes.RequestTimeout(), true
}
