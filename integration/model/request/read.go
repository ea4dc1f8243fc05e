package request

import "github.com/quorumlock/quorumlock/integration/model/bitset"

// decide mirrors vote.DecideTick. It sees the records on the nodes that answered, except those with
// a token in ignored. It returns the record that is on a majority, if any, and whether no record
// can be on a majority. A node outside read may have any record.
func (s *State) decide(answered, read, ignored bitset.Set) (taken token, free bool) {
	unread := nodes - size(read)
	free = unread < quorum
	for i, n := range s.nodes {
		if !answered.Has(i) || n.record == 0 || ignored.Has(int(n.record)) {
			continue
		}
		same := s.withRecord(n.record)
		if size(same&answered) >= quorum {
			return n.record, false
		}
		free = free && size(same&read)+unread < quorum
	}
	return 0, free
}

// reruns reports whether any node in a set records a rerun. It also returns the largest token that
// those reruns replace.
func (s *State) reruns(set bitset.Set) (found bool, replaced token) {
	for i, n := range s.nodes {
		if c := s.claims[n.record]; set.Has(i) && c.intent == toRerun {
			found, replaced = true, max(replaced, s.requests[c.request].replaces)
		}
	}
	return found, replaced
}

// isSuperseded reports whether a node in a set records a rerun that replaces a larger token than
// request r does. That rerun may have overwritten the record of r's own run.
func (s *State) isSuperseded(r uint8, set bitset.Set) bool {
	_, replaced := s.reruns(set)
	return replaced > s.requests[r].replaces
}

// possibleRecord returns the newest record that may be on a majority and whose intent satisfies is,
// or 0. The sets are as for decide.
func (s *State) possibleRecord(
	answered, read, ignored bitset.Set, is func(intent) bool,
) (newest token) {
	for i, n := range s.nodes {
		if answered.Has(i) && is(s.claims[n.record].intent) && !ignored.Has(int(n.record)) &&
			size(s.withRecord(n.record)&read)+nodes-size(read) >= quorum {
			newest = max(newest, n.record)
		}
	}
	return newest
}

// cutoff returns the smallest token that a reader of a set of nodes does not ignore.
func (m *model) cutoff(s *State, set bitset.Set) (cutoff token) {
	if m.Rules.HideBeforeReplaced {
		_, cutoff = s.reruns(set)
	}
	if !m.Rules.HideOlder {
		return cutoff
	}
	seen, read := *s, set
	if !m.Rules.CountSilent { // the reader takes a silent node for an empty one
		for i := range seen.nodes {
			if !set.Has(i) {
				seen.nodes[i] = node{}
				read.Add(i)
			}
		}
	}
	if m.Rules.CountRestarted {
		read &= seen.intact()
	}
	return max(cutoff, seen.possibleRecord(set, read, 0, intent.isRerun))
}

// results summarizes the run results on a set of nodes.
type results struct {
	ended, retry token // the newest finished run and the newest retry
	lost         bool
}

// results returns the run results on a set of nodes, without those older than cutoff.
func (m *model) results(s *State, set bitset.Set, cutoff token) (r results) {
	for i, n := range s.nodes {
		switch {
		case !set.Has(i) || n.result == 0 || n.result < cutoff:
		case n.ended:
			r.ended = max(r.ended, n.result)
		default:
			r.lost = r.lost || n.result != n.retry
			if n.retry >= cutoff || !m.Rules.HideRetryInLost {
				r.retry = max(r.retry, n.retry)
			}
		}
	}
	return r
}

// A status is what a reader shows for the tick.
type status struct {
	known    bool
	token    token // of the run that is shown; 0 for a missed tick that has no record
	canRerun bool  // the tick is failed, lost or missed
}

// status returns what a reader shows if a set of nodes answers.
func (m *model) status(s *State, set bitset.Set) status {
	cutoff := m.cutoff(s, set)
	r := m.results(s, set, cutoff)
	read := set & s.where(func(n *node) bool { return !n.wiped || n.record != 0 })
	taken, free := s.decide(set, read, 0)
	switch {
	case r.ended != 0:
		return status{true, r.ended, true}
	case r.retry != 0:
		return status{true, r.retry, r.lost}
	case taken != 0 && taken >= cutoff:
		awaitsRetry := m.Retry && s.claims[taken].intent == toRunFirst && !r.lost
		return status{true, taken, !awaitsRetry}
	case cutoff != 0, free, r.lost:
		return status{true, cutoff, true}
	}
	return status{}
}
