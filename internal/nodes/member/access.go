package member

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/redis/diagnosis"
)

// An access says whether a node refuses the settings of a client that it has never accepted. That
// tells a deploy with a wrong password from a password that changes under running replicas. It is
// safe for concurrent use.
type access struct {
	accepted atomic.Bool // the node has granted a lock, or has passed a handshake and a trial write

	mu      sync.Mutex // guards refusal
	refusal error      // the last error that waiting cannot end; nil if another state has followed
}

// accept records that the node works with the client's settings.
func (a *access) accept() {
	if !a.accepted.Load() { // each vote gets here, and a load costs less than a store
		a.accepted.Store(true)
	}
}

// observe takes the error of the node's report, and returns the node's refusal or nil.
//
// A refusal outlasts a report that says nothing new, as between two connections. Otherwise one
// readiness probe could succeed in that moment, and the deploy would go on.
func (a *access) observe(err error) (refusal error) {
	if a.accepted.Load() {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case diagnosis.Lasts(err):
		a.refusal = err
	case a.refusal == nil, errors.Is(err, guard.ErrNotContacted), diagnosis.MayHide(err, a.refusal):
	default:
		a.refusal = nil // the server may have stopped, to return with the client's password
	}
	return a.refusal
}

// updateAccess passes the node's present state to m.access. No mutex may be held.
func (m *member) updateAccess() (refusal error) { return m.access.observe(m.cachedReport().Err) }

// acceptIfAdmitted is for a node that has passed a trial write. That alone is not enough: a probe's
// trial can precede the handshake that finds INFO denied. No mutex may be held.
func (m *member) acceptIfAdmitted() {
	if err := m.guard.CachedReport(nil).Err; err == nil || errors.As(err, new(*dataset.WaitError)) {
		m.access.accept()
	}
}

// DeniedAccess returns the refusals of the nodes that have never accepted this client, if waiting
// cannot end them and the other nodes are no majority. Otherwise it returns nil. It sends nothing
// and does not block.
func (g *Group) DeniedAccess() []NodeErr {
	var refusals []NodeErr
	for i, m := range g.members {
		if refusal := m.updateAccess(); refusal != nil {
			refusals = append(refusals, NodeErr{Node: i, Err: refusal})
		}
	}
	if g.HasQuorumWithout(len(refusals)) {
		return nil
	}
	return refusals
}

// HasQuorumWithout reports whether a majority is left if so many nodes do not vote, beside those
// that are joining.
func (g *Group) HasQuorumWithout(nodes int) bool {
	return g.Len()-g.Joining().Len()-nodes >= g.Quorum()
}
