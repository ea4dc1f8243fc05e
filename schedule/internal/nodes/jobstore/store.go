package jobstore

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/nodes/round"
	"github.com/quorumlock/quorumlock/quorum"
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
	calls, cancel := context.WithCancel(ctx)
	defer cancel()
	results, done := make([]error, s.nodes.Len()), make(chan int, s.nodes.Len())
	for i := range s.nodes.Len() {
		go func() {
			results[i] = read(calls, i)
			done <- i
		}()
	}
	succeeded := 0
	stopped := s.nodes.Stopped()
	began := time.Now()
	for pending := s.nodes.All(); pending != 0; {
		select {
		case <-stopped:
			err = member.ErrStopped
			stopped = nil
			cancel()
		case i := <-done:
			pending &^= 1 << i
			if results[i] != nil {
				continue
			}
			if succeeded++; succeeded == s.nodes.Quorum() && pending != 0 {
				wait, limited := s.nodes.MinorityWaitLeft(pending, time.Since(began))
				if !limited {
					wait = s.nodes.RequestTimeout()
				}
				defer time.AfterFunc(clock.TimerDelay(wait), cancel).Stop()
			}
		}
	}
	for i, nodeErr := range results {
		if nodeErr != nil {
			errs = append(errs, NodeErr{Node: i, Err: nodeErr})
		}
	}
	if err == nil && succeeded < s.nodes.Quorum() {
		err = ctx.Err()
	}
	return errs, err
}
