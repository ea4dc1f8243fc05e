package jobstore

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// groupReaders is how many groups of jobs are read at once. A distant node takes that many batches.
const groupReaders = 4

// A HistoryRead is the result of reading one of many jobs. Its fields are the results of ReadTicks.
type HistoryRead struct {
	History ledger.JobHistory
	Errs    []NodeErr
	Err     error
}

// ReadStatuses is like ReadStatus for many jobs, with far fewer script calls and bytes. It calls
// take once for each index into jobs, from several goroutines, and returns when all calls have.
func (s *Store) ReadStatuses(ctx context.Context, jobs []string, take func(int, HistoryRead)) {
	s.histories(ctx, jobs, ledger.MaxTicks, "brief", func(i int, read HistoryRead) bool {
		take(i, read)
		return true
	})
}

// histories reads jobs in groups of jobscript.MaxJobsPerRead, and passes each job to take. It
// starts no further group once take has returned false. For newest and further, see ticks.lua.
func (s *Store) histories(
	ctx context.Context, jobs []string, newest int, further string,
	take func(int, HistoryRead) (more bool),
) {
	const size = jobscript.MaxJobsPerRead
	var taken atomic.Int64 // jobs that a goroutine has begun to read
	var stop atomic.Bool
	var readers sync.WaitGroup
	for range min((len(jobs)+size-1)/size, groupReaders) {
		readers.Go(func() {
			for !stop.Load() {
				first := int(taken.Add(size)) - size
				if first >= len(jobs) {
					return
				}
				group := jobGroup{Store: s, jobs: jobs[first:min(first+size, len(jobs))],
					newest: newest, further: further}
				for i, read := range group.read(ctx) {
					if !take(first+i, read) {
						stop.Store(true)
					}
				}
			}
		})
	}
	readers.Wait()
}

// A jobGroup is a read of as many jobs as fit into one script call.
type jobGroup struct {
	*Store
	jobs    []string
	newest  int
	further string
}

// read reads the jobs from every node, after this client's result writes for them.
func (g jobGroup) read(ctx context.Context) []HistoryRead {
	keys := make([]string, len(g.jobs))
	for i, job := range g.jobs {
		keys[i] = g.commands.Keys.Job(job)
	}
	replies := make([][]jobscript.JobReply, g.nodes.Len())
	_, err := g.all(ctx, func(ctx context.Context, node int) (err error) {
		replies[node], err = g.readNode(ctx, node, keys)
		return err
	})
	reads := make([]HistoryRead, len(g.jobs))
	for i := range reads {
		read, jobs := &reads[i], make([]*jobscript.Job, g.nodes.Len())
		for node := range replies {
			if reply := &replies[node][i]; reply.Err != nil {
				read.Errs = append(read.Errs, NodeErr{Node: node, Err: reply.Err})
			} else {
				g.noteRestart(node, &reply.Job)
				jobs[node] = &reply.Job
			}
		}
		read.History = ledger.MergeJob(jobs, g.newest)
		read.Err = err
	}
	return reads
}

// readNode returns one node's reply for each job. It asks again for the jobs that a reply leaves
// out. If the node stops answering, that error is also the reply for all remaining jobs. If every
// job failed, err is the first job's error.
func (g jobGroup) readNode(
	ctx context.Context, node int, keys []string,
) (replies []jobscript.JobReply, err error) {
	for count := len(keys); len(replies) < len(keys); {
		from, to := len(replies), min(len(replies)+count, len(keys))
		text, err := g.nodes.ReadMany(ctx, node, keys[from:to], func(budget int) *script.Command {
			return g.commands.ReadManyTicks(g.jobs[from:to], g.newest, g.further, budget)
		})
		if err != nil && !redisnode.IsErrorReply(err) {
			failed := slices.Repeat([]jobscript.JobReply{{Err: err}}, len(keys)-from)
			return append(replies, failed...), err
		}
		got := parseJobs(text, err, to-from)
		replies = append(replies, got...)
		count = 2 * len(got) // do not send many keys that the node will not get to
	}
	if !slices.ContainsFunc(replies, func(r jobscript.JobReply) bool { return r.Err == nil }) {
		return replies, replies[0].Err
	}
	return replies, nil
}

// parseJobs returns the jobs in a node's answer. An error reply concerns the first job.
func parseJobs(text string, errorReply error, asked int) []jobscript.JobReply {
	if errorReply != nil {
		return []jobscript.JobReply{{Err: errorReply}}
	}
	jobs, err := jobscript.ParseManyTicks(text, asked)
	if err != nil {
		jobs = []jobscript.JobReply{{Err: err}}
	}
	for i := range jobs {
		if jobs[i].Err != nil {
			jobs[i].Err = damagedRecord{jobs[i].Err}
		}
	}
	return jobs
}
