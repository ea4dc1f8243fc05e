package command

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// claimParams determine the arguments that a claim shares with other claims.
type claimParams struct {
	acquireParams
	retention time.Duration
	tick      int64
	leave     bool
}

// AsClaim turns the acquire in buf into the claim of a tick. tick is the scheduled time in ms, and
// retention is how long the job's tick records are kept. With leave, a node refuses the claim if it
// has another replica's record of the tick.
func (b *Builder) AsClaim(
	buf *AcquireBuffer, ttl time.Duration, tick int64, retention time.Duration, leave bool,
) {
	mode := ""
	if leave {
		mode = "leave"
	}
	p := claimParams{acquireParams{ttl, b.largest.Load()}, retention, tick, leave}
	buf.Script = script.Claim
	buf.Common = b.claims.get(p, func() script.Common {
		nameStart := len(b.Keys) + len(keyspace.ClaimLock) + 1
		common := b.acquireCommon(p.acquireParams, ceilMillis(retention+counterRenewalStep),
			tick, mode, nameStart)
		common.Keys = append(common.Keys, b.controlKey)
		return common
	})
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
	common := b.commits.get(p, func() script.Common {
		return script.Common{Keys: []any{b.nodeKey}, Args: []any{p.Tick, p.State,
			ceilMillis(p.Grace), ceilMillis(p.Retention + counterRenewalStep), p.From, p.Deadline}}
	})
	return &script.Command{Script: script.Commit, Key: key, Common: common,
		Own: []any{key, b.Keys.Counter(name), token, fencing}}
}

// CommitMany is like Commit, but records several ticks of a job with the same state. It ignores
// p.Tick, p.From and p.Deadline.
func (b *Builder) CommitMany(
	job, token string, fencing uint64, ticks []int64, p CommitParams,
) *script.Command {
	key, list := b.Keys.ClaimLock(job), strings.Trim(fmt.Sprint(ticks), "[]")
	return &script.Command{Script: script.Commit, Key: key,
		Common: &script.Common{Keys: []any{b.nodeKey}, Args: []any{list, p.State,
			ceilMillis(p.Grace), ceilMillis(p.Retention + counterRenewalStep), 0, 0}},
		Own: []any{key, b.Keys.Job(job), token, fencing}}
}

// maxLeaderLead is how far a leader's clock may be ahead of a node's without a repeated tick. It is
// also the longest time for which a clock that jumps ahead can stop the next leader.
const maxLeaderLead = time.Minute

// ConfirmLease returns the command that checks whether a leader's lease is still held, and stores
// now, in ms, as the time of the leader's last tick. For guard, see confirm.lua.
func (b *Builder) ConfirmLease(
	name, token string, now int64, guard time.Duration,
) *script.Command {
	key := b.Keys.Lock(name)
	return newCommand(script.ConfirmLease, key, key, b.Keys.Counter(name), token, now,
		ceilMillis(guard), b.leaderTickTTL, maxLeaderLead.Milliseconds())
}

// LastTick returns the command that reads a lease, and what ConfirmLease has stored.
func (b *Builder) LastTick(name string) *script.Command {
	key := b.Keys.Lock(name)
	return newCommand(script.LastTick, key, key, b.Keys.Counter(name), b.nodeKey)
}

// ReadTicks returns the command that reads the newest ticks of a job. For further, see ticks.lua.
// A node runs the command after the client's earlier commands about the key named by after.
func (b *Builder) ReadTicks(after, job string, newest int, further string) *script.Command {
	return newCommand(script.Ticks, after, b.Keys.Lock(keyspace.RunLock+job), b.Keys.Job(job),
		b.nodeKey, b.Keys.Counter(keyspace.RunLock+job), b.controlKey, newest, further, job)
}

// ReadManyTicks is like ReadTicks for up to script.MaxJobsPerRead jobs. For budget, see ticks.lua.
func (b *Builder) ReadManyTicks(
	jobs []string, newest int, further string, budget int,
) *script.Command {
	s := script.TicksOf(len(jobs))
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
	return newCommand(s, b.Keys.Job(jobs[0]), args...)
}

// ListJobs returns the command that reads the page of the job list that follows after.
func (b *Builder) ListJobs(after script.ListedJob) *script.Command {
	key := b.Keys.Jobs()
	return newCommand(script.Jobs, key, key, after.Score, after.Name)
}
