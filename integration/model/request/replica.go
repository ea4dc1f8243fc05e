package request

import (
	"github.com/quorumlock/quorumlock/integration/model/bitset"
	"github.com/quorumlock/quorumlock/integration/model/search"
)

// Next adds every step that is possible in s. Crashes and lost messages need no steps of their own:
// nothing forces a replica to act or a message to arrive.
func (m *model) Next(s State, steps *search.Steps[State]) {
	m.operatorSteps(s, steps)
	if s.accepted >= quorum {
		t := s
		t.violation = m.checkAction(&s, s.newest)
		t.acted.Add(int(s.newest))
		steps.Add(t, "claim %d has committed and ACTS: %v", s.newest, s.claims[s.newest].intent)
	}
	if uint8(s.newest) < m.Claims {
		// A replica ignores the records of its own claims that did not act. Any such claim may be
		// its own, so each subset is tried.
		idle := upTo(s.newest) &^ upTo(0) &^ s.acted
		for own := range idle + 1 {
			if own&^idle != 0 {
				continue
			}
			for _, set := range majorities {
				m.claimForRequests(&s, set, own, steps)
				m.claimForTick(&s, set, own, steps)
			}
		}
	}
	for i := range s.nodes {
		m.nodeSteps(s, i, steps)
	}
}

// claimForRequests adds a claim on a set of nodes for each request that a replica finds unserved.
func (m *model) claimForRequests(s *State, set, own bitset.Set, steps *search.Steps[State]) {
	for r := range s.made {
		read, to, ignored := set, set, own|upTo(s.requests[r].replaces)
		if m.Rules.DistrustNewDataset {
			read &= s.olderThan(r)
		}
		if m.Rules.NotBeforeRequest && r == m.Requests-1 {
			to &= s.where(func(n *node) bool { return !n.behind })
		}
		if !m.Rules.KeepNewerRecords {
			ignored = upTo(s.newest)
		}
		_, free := s.decide(set, read, ignored)
		if !free || (m.Rules.StopIfSuperseded && s.isSuperseded(r, set)) {
			continue
		}
		if m.Rules.KeepPossibleRun &&
			s.possibleRecord(set, set&s.intact(), ignored, intent.isRequest) != 0 {
			continue
		}
		c := claim{toRerun, r}
		if m.Trigger && r == 0 {
			c.intent = toTrigger
		}
		sendCommits(*s, c, set, to, steps)
	}
}

// claimForTick adds the claims on a set of nodes that serve no request. A first run does not check
// the run results, because a replica with a longer Grace may still be on time.
func (m *model) claimForTick(s *State, set, own bitset.Set, steps *search.Steps[State]) {
	intact := set & s.intact()
	taken, free := s.decide(set, intact, own)
	sawRerun, _ := s.reruns(set)
	free = free && !(sawRerun && m.Rules.NoFirstRunAfterRerun)
	if free && !m.Trigger {
		to := set
		if m.Retry {
			to = intact
		}
		sendCommits(*s, claim{intent: toRunFirst}, set, to, steps)
	}
	r := m.results(s, set, m.cutoff(s, set))
	switch {
	case !m.Late, r.ended != 0, taken != 0 && s.claims[taken].intent == toReportMissed:
	case free && r == results{}:
		if !m.Trigger {
			sendCommits(*s, claim{intent: toReportMissed}, set, set, steps)
		}
	case m.Retry && !r.lost && (r.retry == 0 || own.Has(int(r.retry))) &&
		!(sawRerun && m.Rules.NoRetryAfterRerun):
		if !s.hasOtherRetry(set, own) {
			sendCommits(*s, claim{intent: toRetry}, set, intact, steps)
		}
	default:
		sendCommits(*s, claim{intent: toReportLost}, set, set, steps)
	}
}

// hasOtherRetry reports whether a node in a set records a retry by a claim outside own.
func (s *State) hasOtherRetry(set, own bitset.Set) bool {
	return set&s.where(func(n *node) bool { return n.retry != 0 && !own.Has(int(n.retry)) }) != 0
}

// sendCommits adds a claim that the nodes in granted have granted, with commits to the nodes in to.
// Earlier claims have lost the claim lock on the granting nodes, so their commits there are void.
func sendCommits(s State, c claim, granted, to bitset.Set, steps *search.Steps[State]) {
	s.newest++
	s.claims[s.newest], s.accepted = c, 0
	for i := range s.nodes {
		if to.Has(i) {
			s.nodes[i].commit = s.newest
		} else if granted.Has(i) {
			s.nodes[i].commit = 0
		}
	}
	if c.intent.isRequest() {
		steps.Add(s, "claim %d on nodes %v sends commits for request %d", s.newest,
			nodeSetText(granted), c.request+1)
		return
	}
	steps.Add(s, "claim %d on nodes %v sends commits for %v", s.newest, nodeSetText(granted),
		c.intent)
}
