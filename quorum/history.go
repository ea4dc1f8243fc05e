package quorum

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// MostTicks is how many ticks of a job are read at once, without those that are asked for by their
// instants.
const MostTicks = 100

var (
	askTicks = &question{script.ParseTexts, never}
	askJobs  = &question{script.ParseTexts, never}
)

// ReadTicks asks every node for so many of the newest ticks of a job, and for those at instants, in
// ms. It blocks until all have answered, at most NodeTimeout, or until ctx ends. Then err is that
// of ctx, unless a majority has answered. The result has what was answered; errs names the other
// nodes.
func (e *Engine) ReadTicks(
	ctx context.Context, job string, newest int, at ...int64,
) (h JobHistory, errs []NodeErr, err error) {
	var instants []string
	for _, t := range at {
		instants = append(instants, strconv.FormatInt(t, 10))
	}
	// Behind our own notes.
	jobs, errs, err := e.readTicks(ctx, e.registerKey("ql:job:"+job), job, newest, strings.Join(instants, " "))
	return MergeJob(jobs, newest, at...), errs, err
}

// ReadStatus is ReadTicks for MostTicks, with the older ticks that show whether the job is healthy:
// runs without an end, the newest success, and up to three failures after it.
func (e *Engine) ReadStatus(ctx context.Context, job string) (JobHistory, []NodeErr, error) {
	jobs, errs, err := e.readTicks(ctx, e.registerKey("ql:job:"+job), job, MostTicks, "results")
	return MergeJob(jobs, MostTicks), errs, err
}

// readTicks asks the nodes for ReadTicks, after all messages about a key. further is as in ticks.lua.
func (e *Engine) readTicks(
	ctx context.Context, key, job string, newest int, further string,
) (jobs []*script.Job, errs []NodeErr, err error) {
	message := newCommand(script.Ticks, key, e.lockKey("ql:run:"+job), e.registerKey("ql:job:"+job),
		e.args.node, e.registerKey("ql:run:"+job), newest, further)
	jobs = make([]*script.Job, len(e.senders))
	errs, err = e.read(ctx, message, askTicks, func(i int, said string) error {
		j, err := script.ParseTicks(said)
		if err == nil {
			jobs[i] = &j
		}
		return err
	})
	return jobs, errs, err
}

// read asks all nodes and hands their answers to take.
func (e *Engine) read(
	ctx context.Context, message *Command, q *question, take func(i int, said string) error,
) (errs []NodeErr, err error) {
	p := &poll{engine: e, question: q}
	err = p.ask(ctx, message, 1<<len(e.senders)-1, 0, e.set.NodeTimeout)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != ErrStopped && p.tally.Ours >= e.Quorum() {
		err = nil // ctx left the others no time, and they are not needed
	}
	for i := range p.answers {
		a := &p.answers[i]
		why := a.err
		switch {
		case a.said != "":
			why = take(i, a.said)
		case why == nil:
			why = errNodeTimeout
		}
		if why != nil {
			errs = append(errs, NodeErr{Node: i, Err: why})
		}
	}
	return errs, err
}

// A JobSight is a job that the nodes know, with its newest tick.
type JobSight struct {
	Name string
	Seen time.Time // when a replica last announced it
	JobHistory
}

// manyReads is how many jobs are read side by side.
const manyReads = 256

// ReadJobs asks every node for the jobs that it knows, and then for the newest tick of each. It
// blocks for NodeTimeout, and as long again for each 256 jobs, at the very most; or until ctx ends.
// The rest is as for ReadTicks.
func (e *Engine) ReadJobs(ctx context.Context) (jobs []JobSight, errs []NodeErr, err error) {
	seen, errs, err := e.JobNames(ctx)
	for name, at := range seen {
		jobs = append(jobs, JobSight{Name: name, Seen: at})
	}
	slices.SortFunc(jobs, func(a, b JobSight) int { return strings.Compare(a.Name, b.Name) })
	for part := range slices.Chunk(jobs, manyReads) {
		var reading sync.WaitGroup
		for i := range part {
			reading.Go(func() { part[i].JobHistory, _, _ = e.ReadTicks(ctx, part[i].Name, 1) })
		}
		reading.Wait()
	}
	if err == nil {
		err = ctx.Err() // some of the ticks were not read
	}
	return jobs, errs, err
}

// JobNames asks every node for the jobs that it knows, and when each was last announced. It blocks
// and fails as ReadTicks does.
func (e *Engine) JobNames(ctx context.Context) (seen map[string]time.Time, errs []NodeErr, err error) {
	seen = make(map[string]time.Time)
	message := newCommand(script.Jobs, e.jobsKey(), e.jobsKey())
	errs, err = e.read(ctx, message, askJobs, func(_ int, said string) error {
		all, err := script.ParseJobs(said)
		for name, at := range all {
			if at.After(seen[name]) {
				seen[name] = at
			}
		}
		return err
	})
	return seen, errs, err
}
