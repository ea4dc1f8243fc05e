package member

import (
	"errors"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// ErrStopped is the error of calls that were in progress when the Group was stopped.
var ErrStopped = fault.Closed.New("quorum: engine stopped")

// A NodeErr is the reason why a node did not vote or answer.
type NodeErr struct {
	Node int
	Err  error
}

// FailedBySilence reports whether a bid failed because of timeouts: errs has so many of them
// that the other nodes are not a majority. nodes is the total number of nodes. Joining nodes count
// as silent, but are too few to decide alone.
func FailedBySilence[E error](errs []E, nodes int) bool {
	silent := 0
	for _, err := range errs {
		if IsTimeout(err) || errors.Is(err, ErrJoining) {
			silent++
		}
	}
	return silent > nodes-vote.Majority(nodes)
}
