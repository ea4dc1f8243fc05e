package jobcommand

import (
	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
)

// Keys forms the Redis keys of one client's jobs, and those of its locks.
type Keys struct{ command.Keys }

// ClaimLock returns the key of a job's claim lock.
func (k Keys) ClaimLock(job string) string { return k.Lock(keyspace.ClaimLock + job) }

// Job returns the key of the hash that holds a job's tick records and stored schedule. The same
// hash holds the fencing counter of the job's claim lock.
func (k Keys) Job(job string) string { return k.Counter(keyspace.ClaimLock + job) }

// Jobs returns the key of the list of all jobs.
func (k Keys) Jobs() string { return k.Lock(keyspace.Jobs) }

// Control returns the key of the hash that holds the control records.
func (k Keys) Control() string { return k.Lock(keyspace.Control) }
