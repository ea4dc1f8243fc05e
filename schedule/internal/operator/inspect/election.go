package inspect

import (
	"context"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// An ElectionState is what the nodes store about the Electors of one name. In the zero value, the
// leader is unknown.
type ElectionState struct {
	Lease redlock.Status      // its Holder is the leader, if that is known
	Marks []jobstore.LastTick // of the nodes that have answered
}

// ReadElection returns what the nodes say about the named election. It blocks for at most twice
// NodeTimeout, or until ctx ends.
func ReadElection(ctx context.Context, access backend.Access, name string) ElectionState {
	// Inspect refuses a name that begins with the reserved prefix, which that of an election may.
	rest := strings.TrimPrefix(keyspace.Lease, keyspace.Reserved) + name
	lease, _ := access.Inspect(ctx, keyspace.Reserved, rest) // it has the error of each node
	s := ElectionState{Lease: lease}
	if s.Exists() {
		s.Marks = access.Store.LastTicks(ctx, lease.Name)
	}
	return s
}

// Answered reports whether a majority of the nodes has answered.
func (s ElectionState) Answered() bool { return s.answers() > s.Lease.Nodes/2 }

// Exists reports whether a majority has answered, and any node has the lease or its fencing
// counter.
func (s ElectionState) Exists() bool {
	return s.Answered() && (s.Lease.Votes > 0 || s.Lease.Token > 0)
}

// IsVacant reports whether no replica can have a majority, even with the nodes that have not
// answered.
func (s ElectionState) IsVacant() bool {
	silent := s.Lease.Nodes - s.answers()
	return s.Lease.Votes+silent < s.Lease.Quorum
}

// LastStart returns when any leader last asked to start a job, or the zero time if that is unknown.
// It leaves out a tick that cannot have had a majority. The marks do not show whether the replies
// of a majority reached the leader in time.
func (s ElectionState) LastStart() (last time.Time) {
	for _, node := range s.Marks {
		at := time.Unix(0, int64(node.Mark))
		if node.Mark > 0 && at.After(last) && s.mayHaveMajority(node) {
			last = at
		}
	}
	return last
}

// mayHaveMajority reports whether a majority can have stored a tick. That includes each node that
// is silent, has a later tick, or may have lost data since.
func (s ElectionState) mayHaveMajority(tick jobstore.LastTick) bool {
	possible := s.Lease.Nodes
	for _, node := range s.Marks {
		keptData := node.Since > 0 && node.Since < tick.Mark
		if keptData && max(node.Mark, node.Asked) < max(tick.Mark, tick.Asked) {
			possible--
		}
	}
	return possible >= s.Lease.Quorum
}

// LacksLastStart reports whether a majority has answered that it stores no start.
func (s ElectionState) LacksLastStart() bool {
	if !s.Exists() {
		return s.Answered()
	}
	return len(s.Marks) >= s.Lease.Quorum && s.LastStart().IsZero()
}

func (s ElectionState) answers() (n int) {
	for _, node := range s.Lease.PerNode {
		if node.Err == nil {
			n++
		}
	}
	return n
}
