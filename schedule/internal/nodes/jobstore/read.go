package jobstore

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
)

// ReadJob reads the newest ticks of a job, and older unfinished ticks, from every node. It blocks
// until all have answered, for at most NodeTimeout, or until ctx ends. If this replica has claimed
// the job, each node answers the read after it has processed the claim.
func (s *Store) ReadJob(ctx context.Context, job string) (ledger.Snapshot, error) {
	jobs, _, err := s.ticks(ctx, afterClaims, job, ledger.MaxTicks, "open")
	return ledger.NewSnapshot(jobs), err
}

// recentTicks is how many ticks WasScheduled reads.
const recentTicks = 4

// WasScheduled reads the recent ticks of a job and applies [ledger.WasScheduled]. It blocks as
// ReadJob does. If too few nodes answer, the result is false.
func (s *Store) WasScheduled(ctx context.Context, job, description string, at int64) bool {
	jobs, _, _ := s.ticks(ctx, afterClaims, job, recentTicks, "")
	return ledger.WasScheduled(jobs, description, at)
}

// ReadTicks reads the given number of newest ticks of a job from every node, and also the ticks
// scheduled at the given times, in ms. It blocks until all nodes have answered or timed out (see
// member.Group.Read), or until ctx ends. If ctx ends before a majority has answered, err is its
// error. The history holds the answers received, and errs names the other nodes.
func (s *Store) ReadTicks(
	ctx context.Context, job string, newest int, at ...int64,
) (h ledger.JobHistory, errs []NodeErr, err error) {
	var times []string
	for _, t := range at {
		times = append(times, strconv.FormatInt(t, 10))
	}
	jobs, errs, err := s.ticks(ctx, afterResults, job, newest, strings.Join(times, " "))
	return ledger.MergeJob(jobs, newest, at...), errs, err
}

// ReadStatus is like ReadTicks for ledger.MaxTicks ticks. It adds the older ticks that show whether
// the job is healthy: unfinished runs, the newest success, and up to three failures after that.
func (s *Store) ReadStatus(ctx context.Context, job string) (ledger.JobHistory, []NodeErr, error) {
	jobs, errs, err := s.ticks(ctx, afterResults, job, ledger.MaxTicks, "results")
	return ledger.MergeJob(jobs, ledger.MaxTicks), errs, err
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
func (s *Store) ticks(
	ctx context.Context, order readOrder, job string, newest int, further string,
) (jobs []*jobscript.Job, errs []NodeErr, err error) {
	key, kind := s.commands.Keys.ClaimLock(job), member.Urgent
	if order == afterResults {
		key = s.commands.Keys.Job(job)
		kind = member.Light
	}
	read := s.commands.ReadTicks(key, job, newest, further)
	if newest > maxLightTicks || further == "open" {
		kind |= member.Heavy
	}
	jobs = make([]*jobscript.Job, s.nodes.Len())
	errs, err = s.all(ctx, func(ctx context.Context, node int) error {
		reply, err := s.nodes.Read(ctx, node, read, kind)
		if err != nil {
			return err
		}
		j, err := jobscript.ParseTicks(reply)
		if err != nil {
			return damagedRecord{err}
		}
		if j.Since == 0 && order == afterClaims && s.nodes.Guards().Guard(node).WasAdmitted() {
			j.Since = j.Time // ql:node is gone, but an eviction may have left the caller's claim
		}
		s.noteRestart(node, &j)
		jobs[node] = &j
		return nil
	})
	return jobs, errs, err
}

// CheckForRestarts prepares the reads of a new client, and blocks like member.Group.Survey. It
// sends nothing once the client has contacted all nodes.
//
// A node learns of its own restart only from a client's admission. Suppose that the tick of 03:00
// runs, and that Redis then restarts from a snapshot of 02:00. Until a replica connects, the node
// would claim to have all records since before 03:00, and the tick would read as missed.
func (s *Store) CheckForRestarts(ctx context.Context) {
	for node := range s.nodes.Len() {
		isNew := errors.Is(s.nodes.CachedReport(node).Err, guard.ErrNotContacted)
		if isNew && s.nodes.Settings().Guard {
			s.nodes.Survey(ctx)
			return
		}
	}
}

// noteRestart marks the reply of a node that is not ready after a restart. It does so only for a
// read-only client, so no replica's decision depends on it. A node without Since was never
// admitted, as under Config.DisableRestartGuard.
func (s *Store) noteRestart(node int, j *jobscript.Job) {
	g := s.nodes.Guards().Guard(node)
	if j.Since != 0 && g.IsUnadmitted() {
		j.Since = j.Time // the stored value is older than the restart
		j.Restored = true
	} else if j.ScheduleSince != 0 && j.ScheduleSince < j.Since.Milliseconds() {
		j.Restored = g.IsInQuarantine(j.Time) // it has loaded the job from its disk
	}
}

// A damagedRecord is the error for a reply about one job that cannot be parsed.
type damagedRecord struct{ error }
