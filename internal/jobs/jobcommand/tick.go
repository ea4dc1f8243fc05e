package jobcommand

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// claimParams determine the arguments that a claim shares with other claims.
type claimParams struct {
	command.AcquireParams
	retention time.Duration
	tick      int64
	leave     bool
}

// AsClaim turns the acquire in buf into the claim of a tick. tick is the scheduled time in ms, and
// retention is how long the job's tick records are kept. With leave, a node refuses the claim if it
// has another replica's record of the tick.
func (b *Builder) AsClaim(
	buf *command.AcquireBuffer, ttl time.Duration, tick int64, retention time.Duration, leave bool,
) {
	mode := ""
	if leave {
		mode = "leave"
	}
	p := claimParams{b.locks.AcquireParams(ttl), retention, tick, leave}
	buf.Script = jobscript.Claim
	buf.Common = b.claims.Get(p, func() script.Common {
		nameStart := len(b.Keys.Lock("")) + len(keyspace.ClaimLock) + 1
		common := b.locks.AcquireCommon(p.AcquireParams, hashTTL(retention), tick, mode, nameStart)
		common.Keys = append(common.Keys, b.controlKey)
		return common
	})
}

// hashTTL returns the TTL, in ms, of a job's hash whose tick records are kept for retention.
func hashTTL(retention time.Duration) int64 {
	return command.CeilMillis(retention + command.CounterRenewalStep)
}

// CommitParams are the arguments of commit.lua that the commits of different jobs can share.
type CommitParams struct {
	Tick, From       int64 // ms
	Deadline         int64 // ms; 0 unless the commit serves a request
	State            string
	Grace, Retention time.Duration
}

// Commit returns the command that records a tick. name, token and fencing are those of the claim.
func (b *Builder) Commit(name, token string, fencing uint64, p CommitParams) *script.Command {
	key := b.Keys.Lock(name)
	common := b.commits.Get(p, func() script.Common {
		return script.Common{Keys: []any{b.nodeKey}, Args: []any{p.Tick, p.State,
			command.CeilMillis(p.Grace), hashTTL(p.Retention), p.From, p.Deadline}}
	})
	return &script.Command{Script: jobscript.Commit, Key: key, Common: common,
		Own: []any{key, b.Keys.Counter(name), token, fencing}}
}

// CommitMany is like Commit, but records several ticks of a job with the same state. It ignores
// p.Tick, p.From and p.Deadline.
func (b *Builder) CommitMany(
	job, token string, fencing uint64, ticks []int64, p CommitParams,
) *script.Command {
	key, list := b.Keys.ClaimLock(job), strings.Trim(fmt.Sprint(ticks), "[]")
	return &script.Command{Script: jobscript.Commit, Key: key,
		Common: &script.Common{Keys: []any{b.nodeKey}, Args: []any{list, p.State,
			command.CeilMillis(p.Grace), hashTTL(p.Retention), 0, 0}},
		Own: []any{key, b.Keys.Job(job), token, fencing}}
}

// LastTick returns the command that reads a lease, and what ConfirmLease has stored.
func (b *Builder) LastTick(name string) *script.Command {
	key := b.Keys.Lock(name)
	return command.New(jobscript.LastTick, key, key, b.Keys.Counter(name), b.nodeKey)
}

// ReadTicks returns the command that reads the newest ticks of a job. For further, see ticks.lua.
// A node runs the command after the client's earlier commands about the key named by after.
func (b *Builder) ReadTicks(after, job string, newest int, further string) *script.Command {
	return command.New(jobscript.Ticks, after, b.Keys.Lock(keyspace.RunLock+job), b.Keys.Job(job),
		b.nodeKey, b.Keys.Counter(keyspace.RunLock+job), b.controlKey, newest, further, job)
}

// ReadManyTicks is like ReadTicks for up to jobscript.MaxJobsPerRead jobs. For budget, see
// ticks.lua.
func (b *Builder) ReadManyTicks(
	jobs []string, newest int, further string, budget int,
) *script.Command {
	s := jobscript.TicksOf(len(jobs))
	args := make([]any, 0, s.Keys+3+len(jobs))
	for i, job := range jobs {
		run, hash := b.Keys.Lock(keyspace.RunLock+job), b.Keys.Job(job)
		if counter := b.Keys.Counter(keyspace.RunLock + job); i == 0 {
			args = append(args, run, hash, b.nodeKey, counter, b.controlKey)
		} else {
			args = append(args, run, hash, counter)
		}
	}
	args = append(args, newest, further, jobs[0], budget)
	for _, job := range jobs[1:] {
		args = append(args, job)
	}
	return command.New(s, b.Keys.Job(jobs[0]), args...)
}

// ListJobs returns the command that reads the page of the job list that follows after.
func (b *Builder) ListJobs(after jobscript.ListedJob) *script.Command {
	key := b.Keys.Jobs()
	return command.New(jobscript.Jobs, key, key, after.Score, after.Name)
}
