package nodelist

import (
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// This file decides which of two unsafe lists grants locks: the one that began to do so first. It
// does no I/O.
//
// A check reads the lists and proposes a standing. It then records the standing, and confirms it
// with the lists that the same call returns. Each node notes since when a list grants. Of the nodes
// that two lists share, the one with the smallest name decides which list came first, so the
// clients of both agree. A list that waits stops nobody.

const (
	// settleTime is the age from which a list that is recorded as granting is certain to grant. A
	// list that has lost a race withdraws with its next call.
	settleTime = time.Second
	// maxRivalText is the largest stored description of an earlier list, in bytes. It fits beside
	// the longest list; see maxListText.
	maxRivalText = 640
)

// A standing says whether a client may grant locks. The zero value is that of a new client, which
// has no rank and waits for nobody.
type standing struct {
	claims bool      // it has found no earlier list, and must still record its own
	since  time.Time // when its list began to grant; zero unless it grants
	former time.Time // what since was before the client lost its majority; zero if it never has

	// A client waits until the record of the earlier list would have expired, whether or not a node
	// still shows that record. Suppose that the only shared node restarts empty at 03:00:00. The
	// earlier list is then recorded nowhere that this client reads, but returns by 03:00:10. If that
	// node stays down, nothing can show the earlier list again, and the wait ends by 03:00:30.
	until time.Time
	rival string // describes the earlier list; "" unless it waits
}

func (s standing) grants() bool { return !s.since.IsZero() }
func (s standing) waits() bool  { return s.rival != "" }

// stored returns the standing as it is recorded at now.
func (s standing) stored(now time.Time) script.Standing {
	switch {
	case s.claims:
		return script.Standing{State: script.ListGrants}
	case s.grants():
		return script.Standing{State: script.ListGrants, At: s.since.Sub(now)}
	case s.waits():
		return script.Standing{State: script.ListWaits, At: s.until.Sub(now), Rival: s.rival}
	}
	return script.Standing{State: script.ListUndecided}
}

// propose returns the standing that a client must record. s is a result of inherit.
func (r *listReading) propose(s standing, all []comparedList) standing {
	if s.grants() {
		return s
	}
	if earlier := r.earlierList(s, all); earlier != nil {
		return r.waitFor(earlier)
	}
	if s.until.After(r.began) || !r.hasMajority() {
		return s
	}
	return standing{claims: true}
}

// confirm returns the standing of a client whose reading r has recorded s.
func (r *listReading) confirm(s standing, all []comparedList) standing {
	if !s.claims && !s.grants() {
		return s
	}
	if earlier := r.earlierList(s, all); earlier != nil {
		return r.waitFor(earlier)
	}
	if s.claims {
		return standing{since: r.began.Add(r.took)}
	}
	return s
}

// waitFor returns the standing of a client that must wait for a list.
func (r *listReading) waitFor(l *comparedList) standing {
	return standing{until: r.began.Add(listLifetime - l.Age),
		rival: shorten(l.Difference(), maxRivalText)}
}

// inherit returns s, updated with what the other clients with this list have recorded. So a list
// keeps its rank, or goes on waiting, while its clients are replaced and its nodes restart.
func (r *listReading) inherit(s standing, all []comparedList) standing {
	for _, l := range all { // newest first
		if !r.isOwn(l) || r.isStranded(l, all) {
			continue
		}
		stored := r.stored[l.field].Standing
		if stored.State == script.ListUnranked { // it grants, since an unknown time
			stored = script.Standing{State: script.ListGrants, At: -settleTime}
		}
		isSettled := stored.State == script.ListGrants && stored.At <= -settleTime
		since := r.began.Add(r.took + stored.At)
		// An operator who has forgotten Joining may add it at once. That list is safe.
		sameJoining := len(l.Joining) == len(describeList(r.nodes).Joining)
		switch {
		case stored.State == script.ListWaits && !s.grants() && sameJoining:
			if until := r.began.Add(stored.At); until.After(s.until) {
				return standing{until: until, rival: shorten(stored.Rival, maxRivalText)}
			}
			return s
		case isSettled && (!s.grants() || since.Before(s.since)):
			s = standing{since: since, former: s.former}
		}
	}
	return s
}

// isStranded reports whether the clients of l lack a majority, and l is recorded only on nodes that
// another list has replaced.
//
// Suppose that a zone is cut off at 03:00, with the node C and one replica, and that the service
// replaces C by 04:00. That replica has kept its record on C. When the zone returns, the rank in
// that record must not stop the service. A record on a shared node keeps its rank, because the
// clients of both lists read their order there; see cameFirst.
func (r *listReading) isStranded(l comparedList, all []comparedList) bool {
	if l.Nodes-len(l.Off) >= vote.Majority(l.Nodes) {
		return false
	}
	recorded, inUse := r.nodesWith(l), r.inUse()
	return slices.ContainsFunc(all, func(other comparedList) bool {
		return other.differs && other.SharedNodes&inUse != 0 && other.SharedNodes&recorded == 0
	})
}

// nodesWith returns the nodes on which l is recorded.
func (r *listReading) nodesWith(l comparedList) (nodes vote.Set) {
	for i, lists := range r.standings {
		if _, ok := lists[l.field]; ok {
			nodes |= 1 << i
		}
	}
	return nodes
}

// inUse returns the nodes that some client has kept reaching for longer than a record lasts.
func (r *listReading) inUse() (nodes vote.Set) {
	for i, age := range r.nameAges {
		if age > listLifetime {
			nodes |= 1 << i
		}
	}
	return nodes
}

// regain returns s with its former rank, if the nodes were away, and not the client.
//
// Suppose that a service has only node A, and that a wrong replica has A, B and C. A is down from
// 03:00 to 03:05, so the wrong replica resumes. When A returns, the service must still come first.
// A node loses its name when no client reaches it, so a new name tells this from a frozen client.
func (r *listReading) regain(s standing, all []comparedList) standing {
	inUse := r.inUse()
	hadHigherRank := !s.former.IsZero() && s.former.Before(s.since)
	for _, l := range all {
		if hadHigherRank && l.differs && l.SharedNodes&inUse == 0 {
			return standing{since: s.former}
		}
	}
	return s
}

// earlierList returns a list for which a client with this standing must wait, or nil.
func (r *listReading) earlierList(s standing, all []comparedList) *comparedList {
	for _, l := range all { // newest first, so the wait is the longest
		// The clients of a suspect list may have stopped before a node joined. That stops no client
		// that grants. But a new client cannot wait to find out, because its nodes may vote at once.
		isRival := l.differs && !r.hasAddrsOf(l)
		if !isRival || (s.grants() && !l.Unsafe) {
			continue
		}
		if r.cameFirst(l, s, all) {
			return &l
		}
	}
	return nil
}

// cameFirst reports whether l grants locks, and began to do so before the client's own list.
func (r *listReading) cameFirst(l comparedList, s standing, all []comparedList) bool {
	lists := r.standings[r.arbiter(l.SharedNodes)]
	other, recorded := lists[l.field]
	if recorded && other.State == script.ListUnranked {
		return !s.claims && !s.grants() // its clients never wait, and their age is unknown
	}
	if other.State != script.ListGrants {
		return false
	}
	isRanked := false
	for _, own := range all {
		if rank := lists[own.field]; r.isOwn(own) && rank.State == script.ListGrants {
			isRanked = true
			if rank.At <= other.At {
				return false
			}
		}
	}
	return isRanked || !s.grants() // a node that has just lost the client's rank shows no order
}

// arbiter returns the node with the smallest name. nodes must not be empty.
func (r *listReading) arbiter(nodes vote.Set) int {
	best := -1
	for i, n := range r.nodes {
		if nodes.Has(i) && (best < 0 || n.name < r.nodes[best].name) {
			best = i
		}
	}
	return best
}

// isOwn reports whether l is the client's list, maybe from before a node failed, restarted or
// joined. So the last deploy of a planned change has the rank of the deploy before it.
func (r *listReading) isOwn(l comparedList) bool {
	sharesAllInUse := l.Nodes == len(r.nodes) && l.Shared == l.Nodes-len(l.Joining)
	isRespelled := l.respelled && sharesAllInUse
	return l.Same || r.hasAddrsOf(l) || isRespelled
}

// hasAddrsOf reports whether l has the client's addresses. A user's failover client shows no
// address, so there the names must not prove the opposite.
func (r *listReading) hasAddrsOf(l comparedList) bool {
	own := describeList(r.nodes).Addrs
	isHidden := slices.ContainsFunc(slices.Concat(own, l.Addrs), noAddr.MatchString)
	return sameOff(own, l.Addrs) && !(isHidden && l.Unsafe)
}

// unusedNodes returns the nodes that answer, and are in no list that grants locks.
func (r *listReading) unusedNodes(all []comparedList) (unused vote.Set) {
	for i, n := range r.nodes {
		if n.state == nodeAnswers {
			unused |= 1 << i
		}
	}
	for _, l := range all {
		if state := r.stored[l.field].Standing.State; state == script.ListGrants ||
			state == script.ListUnranked {
			unused &^= l.SharedNodes
		}
	}
	return unused
}
