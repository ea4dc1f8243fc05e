package request

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// operatorSteps adds the next request, and the answer "not started" for each request.
func (m *model) operatorSteps(s State, steps *search.Steps[State]) {
	if m.Trigger && s.made == 0 {
		steps.Add(m.withRequest(s, 0), "request 1: TRIGGER")
		return
	}
	for _, set := range majorities {
		if s.made < m.Requests {
			if shown := m.status(&s, set); shown.canRerun {
				steps.Add(m.withRequest(s, shown.token),
					"request %d: RERUN of token %d, as read from nodes %v", s.made+1, shown.token,
					nodeSetText(set))
			}
		}
		for r := range s.made {
			if !s.requests[r].notStarted && m.isNotStarted(&s, r, set) {
				t := s
				t.requests[r].notStarted = true
				steps.Add(t, "request %d is answered NOT STARTED from nodes %v", r+1,
					nodeSetText(set))
			}
		}
	}
}

// withRequest returns s with one more request.
func (m *model) withRequest(s State, replaces token) State {
	blind := s.restarts < m.Restarts && s.hasServed()
	s.requests[s.made] = request{replaces: replaces, blind: blind}
	s.made++
	return s
}

// hasServed reports whether any replica has sent commits for a request.
func (s *State) hasServed() bool {
	for _, c := range s.claims {
		if c.intent.isRequest() {
			return true
		}
	}
	return false
}

// isNotStarted reports whether the caller of request r concludes from a set of nodes that no
// replica has started the run, and that none will.
func (m *model) isNotStarted(s *State, r uint8, set bitset.Set) bool {
	read := set
	if m.Rules.AnswerAfterDeadline {
		read &= s.where(func(n *node) bool { return n.expired && r == 0 })
	}
	if m.Rules.AnswerDistrustsNewDataset {
		read &= s.olderThan(r)
	}
	_, free := s.decide(set, read, upTo(s.requests[r].replaces))
	return free && !(m.Rules.AnswerSeesSuperseded && s.isSuperseded(r, set))
}

// begun returns the record from which the caller of request r concludes that the run has begun, or
// 0. It reads all nodes, because fewer nodes can show no other record on a majority.
func (m *model) begun(s *State, r uint8) token {
	for _, n := range s.nodes {
		if n.record > s.requests[r].replaces &&
			(size(s.withRecord(n.record)) >= quorum || !m.Rules.BegunOnMajority) &&
			(s.claims[n.record].intent.isRequest() || !m.Rules.BegunByRequest) {
			return n.record
		}
	}
	return 0
}
