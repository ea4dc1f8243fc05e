package quorum

import (
	"context"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/script"
)

// MostTicks is how many ticks of a job are read at once, without those that are asked for by their
// instants.
const MostTicks = 100

// fewTicks is how many ticks a read can ask for and still count as light in a batch.
const fewTicks = 8

// ReadTicks asks every node for so many of the newest ticks of a job, and for those at instants, in
// ms. It blocks until all have answered or timed out (see sender.read), or until ctx ends. Then err
// is that of ctx, unless a majority has answered. The result has what was answered; errs names the
// other nodes.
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
// Reads behind the job's claim lock are the scheduler's, and go first.
func (e *Engine) readTicks(
	ctx context.Context, key, job string, newest int, further string,
) (jobs []*script.Job, errs []NodeErr, err error) {
	message := newCommand(script.Ticks, key, e.lockKey("ql:run:"+job), e.registerKey("ql:job:"+job),
		e.args.node, e.registerKey("ql:run:"+job), newest, further)
	jobs = make([]*script.Job, len(e.senders))
	weight, urgent := heavyRead, key == e.lockKey("ql:job:"+job)
	if newest <= fewTicks && further != "open" {
		weight = 1
	}
	errs, err = e.readAll(ctx, func(ctx context.Context, s *sender) error {
		reply, err := s.read(ctx, &readRequest{request: request{command: message}, weight: weight,
			urgent: urgent})
		if err != nil {
			return err
		}
		j, err := script.ParseTicks(reply)
		if err != nil {
			return damagedRecord{err}
		}
		jobs[s.index] = &j
		return nil
	})
	return jobs, errs, err
}
