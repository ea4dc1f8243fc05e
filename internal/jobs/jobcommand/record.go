package jobcommand

import (
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// Result returns the command that stores the result of a run. tick is the scheduled time in ms.
func (b *Builder) Result(
	job string, schedule jobscript.StoredSchedule, tick int64, result jobscript.RunResult,
) *script.Command {
	return b.jobWrite(jobscript.Result, b.jobList(), job, tick, result.String(),
		schedule.String(), job)
}

// AnnounceParams are the options of an announcement; see announce.lua.
type AnnounceParams struct {
	By                jobscript.Announcer
	Started           int64 // ms
	Refresh, Unlisted bool
}

// Announce returns the command that stores a job's schedule.
func (b *Builder) Announce(
	job string, schedule jobscript.StoredSchedule, p AnnounceParams,
) *script.Command {
	mode := ""
	by := ""
	listAs := job
	if p.Refresh {
		mode = jobscript.IfDifferent
	}
	if p.By.Replica != "" {
		by = p.By.String()
	}
	if p.Unlisted {
		listAs = ""
	}
	return b.jobWrite(jobscript.Announce, b.jobList(), job, mode, by,
		schedule.String(), listAs, p.Started)
}

// Hold returns the command that keeps a job's ticks from being pruned. All times are in ms.
func (b *Builder) Hold(job string, first, last, ttl int64) *script.Command {
	return b.jobWrite(jobscript.Hold, new(script.Common), job, first, last, ttl)
}

// Unrecorded returns the command that counts ticks without a record.
func (b *Builder) Unrecorded(job string, s jobscript.PrunedSpan, interval int64) *script.Command {
	return b.jobWrite(jobscript.Unrecorded, new(script.Common), job, s.String(), interval)
}

// Waiting returns the command that replaces the list of a job's waiting ticks.
func (b *Builder) Waiting(job, ticks string) *script.Command {
	return b.jobWrite(jobscript.Waiting, new(script.Common), job, ticks)
}

// Retry returns the command that stores the last failed call of a run.
func (b *Builder) Retry(job string, tick int64, retry jobscript.Retry) *script.Command {
	return b.jobWrite(jobscript.StoreRetry, new(script.Common), job, tick, retry.String())
}

// Owed returns the command that writes to the field owed or givenup of a job.
func (b *Builder) Owed(job, field, value string) *script.Command {
	return b.jobWrite(jobscript.Owed, new(script.Common), job, field, value)
}

// jobWrite returns a command that writes to a job's hash. It stays in order only with other such
// commands of the job, so it never waits for a command about a lock.
func (b *Builder) jobWrite(
	s *script.Script, common *script.Common, job string, args ...any,
) *script.Command {
	key := b.Keys.Job(job)
	return &script.Command{Script: s, Key: key, Common: common, Own: append([]any{key}, args...)}
}

// jobList returns the key and the TTL of the list of jobs.
func (b *Builder) jobList() *script.Common {
	return &script.Common{Keys: []any{b.Keys.Jobs()},
		Args: []any{command.CeilMillis(keyspace.JobTTL)}}
}
