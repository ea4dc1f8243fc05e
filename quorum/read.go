package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A reader reads the records of jobs from all nodes.
type reader struct {
	group    *member.Group
	commands *command.Builder
	nodes    int
	timeout  time.Duration // NodeTimeout
	stopped  <-chan struct{}
}

// all calls read for all nodes at once, and returns when all calls have. It cancels the calls
// when ctx ends, when the engine stops, and NodeTimeout after a majority has succeeded. errs names
// the nodes whose calls failed. err is ErrStopped, or the error of ctx if no majority succeeded.
func (r *reader) all(
	ctx context.Context, read func(ctx context.Context, node int) error,
) (errs []NodeErr, err error) {
	calls, cancel := context.WithCancel(ctx)
	defer cancel()
	results, done := make([]error, r.nodes), make(chan int, r.nodes)
	for i := range r.nodes {
		go func() {
			results[i] = read(calls, i)
			done <- i
		}()
	}
	succeeded, stopped := 0, r.stopped
	for pending := r.nodes; pending > 0; {
		select {
		case <-stopped:
			err, stopped = ErrStopped, nil
			cancel()
		case i := <-done:
			if pending--; results[i] != nil {
				continue
			}
			if succeeded++; succeeded == vote.Majority(r.nodes) && pending > 0 {
				defer time.AfterFunc(r.timeout, cancel).Stop()
			}
		}
	}
	for i, nodeErr := range results {
		if nodeErr != nil {
			errs = append(errs, NodeErr{Node: i, Err: nodeErr})
		}
	}
	if err == nil && succeeded < vote.Majority(r.nodes) {
		err = ctx.Err()
	}
	return errs, err
}

// A readOrder says which of this client's earlier commands a node runs before a read.
type readOrder int

const (
	afterClaims  readOrder = iota // of the job; such reads are the scheduler's, and have priority
	afterResults                  // the job's result writes
)

// maxLightTicks is how many ticks a read can ask for and still count as light in a batch.
const maxLightTicks = 8

// ticks reads the newest ticks of a job from every node. For further, see ticks.lua. jobs has one
// element per node, which is nil if the node did not answer.
func (r *reader) ticks(
	ctx context.Context, order readOrder, job string, newest int, further string,
) (jobs []*script.Job, errs []NodeErr, err error) {
	key := r.commands.Keys.ClaimLock(job)
	if order == afterResults {
		key = r.commands.Keys.Job(job)
	}
	read := r.commands.ReadTicks(key, job, newest, further)
	heavy := newest > maxLightTicks || further == "open"
	jobs = make([]*script.Job, r.nodes)
	errs, err = r.all(ctx, func(ctx context.Context, node int) error {
		reply, err := r.group.Read(ctx, node, read, heavy, order == afterClaims)
		if err != nil {
			return err
		}
		j, err := script.ParseTicks(reply)
		if err != nil {
			return damagedRecord{err}
		}
		jobs[node] = &j
		return nil
	})
	return jobs, errs, err
}

// listJobs passes a node's list of jobs to take, page by page, up to a limit in bytes.
func (r *reader) listJobs(
	ctx context.Context, node, limit int, take func([]script.ListedJob),
) error {
	const heavy, urgent = true, false
	for after := (script.ListedJob{}); limit > 0; {
		reply, err := r.group.Read(ctx, node, r.commands.ListJobs(after), heavy, urgent)
		if err != nil {
			return err
		}
		page, more, err := script.ParseJobPage(reply)
		if err != nil {
			return err
		}
		if take(page); !more {
			return nil
		}
		last := page[len(page)-1]
		if last == after {
			return errors.New("invalid reply: the same page of jobs again")
		}
		after = last
		for _, j := range page {
			limit -= len(j.Name) + jobOverhead
		}
	}
	return errJobListTooLong
}
