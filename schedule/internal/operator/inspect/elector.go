package inspect

import (
	"time"
)

// An Elector holds the internals of an elector that package status needs.
type Elector struct {
	Candidate
	Name      string     // of the election
	Scheduler *Scheduler // has the nodes, and no jobs
	Election  *Election
}

// A Candidate shows a replica's part in an election. None of its methods sends a request.
type Candidate interface {
	Leading() bool // the replica has a valid lease
	Terms() int64  // how often it has become the leader
	Doubts() int64 // how often its log has warned that ticks may not have run
	// IdleSince returns the first of a series of ticks at which the leader was idle. It returns the
	// zero time unless the State shows that same leader, and no later start.
	IdleSince(ElectionState) time.Time
}
