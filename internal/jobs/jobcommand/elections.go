package jobcommand

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
)

// electionListTTL is how long an election stays listed after its last Elector has stopped, so that
// an operator still finds it on the morning after an outage.
const electionListTTL = 24 * time.Hour

// AnnounceElection returns the command that adds an election to the list of elections.
func (b *Builder) AnnounceElection(name string) *script.Command {
	key := b.Keys.Lock(keyspace.Elections)
	return command.New(jobscript.Elections, key, key, name, command.CeilMillis(electionListTTL))
}

// ListElections is like ListJobs, for the list of elections.
func (b *Builder) ListElections(after jobscript.ListedJob) *script.Command {
	key := b.Keys.Lock(keyspace.Elections)
	return command.New(jobscript.Jobs, key, key, after.Score, after.Name)
}
