package sim

import (
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// oldPrimaryVotes is how long clients count the votes of a primary that has lost its Redis replica.
const oldPrimaryVotes = 10 * time.Second

// A voter is one node of the quorum, with all sources from which a rival could have its vote.
type voter struct {
	threats *threats
	ttl     time.Duration // the longest of any lock

	mu        sync.Mutex // guards all below
	server    *fakenode.Node
	former    []source
	steppedAt time.Time
}

// A source is a server, or the last state of a process that has ended. Such a process may have
// voted at its last moment. Its successor has forgotten that vote, but the rival still counts it.
type source struct {
	server *fakenode.Node
	ended  bool
	votes  time.Time // until when it can vote
	counts time.Time // until when such a vote matters
}

func newVoter(n *fakenode.Node, ttl time.Duration) *voter {
	v := &voter{threats: newThreats(), ttl: ttl}
	v.watch(n)
	return v
}

// watch makes n the node's server. Called with v.mu held, once v is shared.
func (v *voter) watch(n *fakenode.Node) {
	v.server = n
	n.OnSent(v.threats.add)
	n.OnRestart(v.restarted)
}

func (v *voter) restarted(last fakenode.Fork) {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	v.former = append(v.former,
		source{server: last.Node, ended: true, votes: now, counts: now.Add(maxValidity(v.ttl))})
}

// failOver records a promoted server, beside which the old primary keeps running.
func (v *voter) failOver(promoted *fakenode.Node) {
	v.mu.Lock()
	defer v.mu.Unlock()
	end := time.Now().Add(oldPrimaryVotes)
	v.former = append(v.former, source{server: v.server, votes: end, counts: end})
	v.watch(promoted)
}

// stepClock steps the server's clock. No state of the server shows that, but the clients notice it
// and ignore the node for a TTL.
func (v *voter) stepClock(d time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.steppedAt = time.Now()
	v.server.StepClock(d)
}

// sources returns the sources whose vote a rival could count within d.
func (v *voter) sources(d time.Duration) []source {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	if now.Add(d).Before(v.steppedAt.Add(v.ttl)) {
		return nil
	}
	v.former = slices.DeleteFunc(v.former, func(s source) bool { return now.After(s.counts) })
	return append([]source{{server: v.server, votes: now.Add(d)}}, v.former...)
}
