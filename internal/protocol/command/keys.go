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

// ControlChannel returns the channel that announces changes of the control records.
func (k Keys) ControlChannel() string { return string(k) + keyspace.ControlChannel }

// Node returns the key of the restart guard's record.
func (k Keys) Node() string { return string(k) + keyspace.Node }
