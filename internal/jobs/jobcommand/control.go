package jobcommand

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// ControlTTL is how long a node keeps the control records after the last poll or write.
const ControlTTL = 30 * 24 * time.Hour

// PollControls returns the command that reads the stamp of the control records.
func (b *Builder) PollControls() *script.Command { return b.control("poll") }

// GetControls returns the command that reads the given control records; no keys means all.
func (b *Builder) GetControls(keys []jobscript.ControlKey) *script.Command {
	c := b.control("get")
	for _, key := range keys {
		c.Own = append(c.Own, key.Field())
	}
	return c
}

// GetChanges returns the command that reads the control records that were written since a stamp.
func (b *Builder) GetChanges(stamp int64) *script.Command {
	c := b.control("since")
	c.Own = append(c.Own, stamp)
	return c
}

// PutControls returns the command that writes control records.
func (b *Builder) PutControls(records []jobscript.Control) *script.Command {
	return withRecords(b.control("put"), records)
}

// CopyControls is like PutControls, for records that other nodes have taken.
func (b *Builder) CopyControls(records []jobscript.Control) *script.Command {
	return withRecords(b.control("copy"), records)
}

func withRecords(c *script.Command, records []jobscript.Control) *script.Command {
	for _, record := range records {
		c.Own = append(c.Own, record.Field(), record.Value())
	}
	return c
}

// AddJobs returns the command that adds jobs to a node's job list. seen returns when a job was last
// announced, in ms.
func (b *Builder) AddJobs(names []string, seen func(name string) int64) *script.Command {
	c := b.control("list")
	c.Own = append(c.Own, command.CeilMillis(keyspace.JobTTL))
	for _, name := range names {
		c.Own = append(c.Own, name, seen(name))
	}
	return c
}

func (b *Builder) control(mode string) *script.Command {
	return command.New(jobscript.ControlRecords, b.controlKey.(string),
		b.controlKey, b.Keys.Jobs(), mode, command.CeilMillis(ControlTTL), b.Keys.ControlChannel())
}
