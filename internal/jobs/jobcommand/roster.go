package jobcommand

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// Roster returns the command that lists a replica with the summary of its jobs, and reads the other
// replicas. An empty summary removes the replica.
func (b *Builder) Roster(id, summary string, lifetime time.Duration) *script.Command {
	key := b.Keys.Lock(keyspace.Roster)
	return command.New(jobscript.Roster, key, key, id, summary, command.CeilMillis(lifetime))
}

// A TickID names a tick by its job and its scheduled time in ms.
type TickID struct {
	Job string
	At  int64
}

// Peek returns the command that reads up to jobscript.MaxPeeks ticks, and with locks their run
// locks.
func (b *Builder) Peek(ticks []TickID, locks bool) *script.Command {
	args, mode := make([]any, 0, 3*len(ticks)+1), ""
	for _, t := range ticks {
		args = append(args, b.Keys.Job(t.Job), b.Keys.Lock(keyspace.RunLock+t.Job))
	}
	if locks {
		mode = "locks"
	}
	args = append(args, mode)
	for _, t := range ticks {
		args = append(args, t.At)
	}
	return command.New(jobscript.PeekOf(len(ticks)), b.Keys.Lock(keyspace.Roster), args...)
}
