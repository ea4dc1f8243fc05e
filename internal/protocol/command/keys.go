package command

import "github.com/quorumlock/quorumlock/internal/keyspace"

// Keys forms the Redis keys of one client. Its value is the client's prefix.
type Keys string

// Lock returns the key of the named lock.
func (k Keys) Lock(name string) string { return string(k) + name }

// Counter returns the key of the hash that holds the fencing counter of the named lock.
func (k Keys) Counter(name string) string { return string(k) + keyspace.Hash + name }

// Queue returns the key of the wait queue of the named lock.
func (k Keys) Queue(name string) string { return string(k) + keyspace.Queue + name }

// ClaimLock returns the key of a job's claim lock.
func (k Keys) ClaimLock(job string) string { return k.Lock(keyspace.ClaimLock + job) }

// Job returns the key of the hash that holds a job's tick records and stored schedule. The same
// hash holds the fencing counter of the job's claim lock.
func (k Keys) Job(job string) string { return k.Counter(keyspace.ClaimLock + job) }

// Jobs returns the key of the list of all jobs.
func (k Keys) Jobs() string { return string(k) + keyspace.Jobs }

// Control returns the key of the hash that holds the control records.
func (k Keys) Control() string { return string(k) + keyspace.Control }

// ControlChannel returns the channel that announces changes of the control records.
func (k Keys) ControlChannel() string { return string(k) + keyspace.ControlChannel }

// Node returns the key of the restart guard's record.
func (k Keys) Node() string { return string(k) + keyspace.Node }
