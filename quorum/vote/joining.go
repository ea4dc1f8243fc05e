package vote

import "slices"

// While some nodes are joining, clients with the previous list of nodes may still run. Say that D
// and E are joining A, B and C. A client with the previous list holds a lock with keys on A and B.
// To a client with the new list, two keys of five look like a split vote, and not like a holder.
// The functions in this file recognize the keys and the tick records of a client with the previous
// list. Their results can only make a client give up, and never let it win.

// Blockers returns each owner token whose nodes, together with the joining nodes, would be a
// majority. As long as the keys with such a token exist, no other client with the new list can get
// the lock. The token belongs either to a holder with the previous list, or to a contender that is
// about to win or to release its keys.
func Blockers(votes []Vote, joining Set) (owners []string) {
	for _, v := range votes {
		if v.Kind != Refused || slices.Contains(owners, v.Holder) {
			continue
		}
		nodes := joining.Len()
		for _, other := range votes {
			if other == v {
				nodes++
			}
		}
		if nodes >= Majority(len(votes)) {
			owners = append(owners, v.Holder)
		}
	}
	return owners
}

// BlockingRecord looks for a tick record whose nodes, together with the joining nodes, would be a
// majority. It returns the owner and the state of that record, or empty strings. DecideTick never
// finds such a tick free, so asking again is useless. As in DecideTick, a record is ignored if the
// function abandoned returns true for its owner.
//
// The owner is usually a replica with the previous list that has taken the tick. It can also be a
// replica whose commit is incomplete, and that will finish or repeat the commit. If that replica
// crashes first, the tick is lost, as after a crash that follows a complete commit.
func BlockingRecord(
	reads []Read, joining Set, abandoned func(owner string) bool,
) (owner, state string) {
	for _, r := range reads {
		if !r.Answered || r.Owner == "" || abandoned(r.Owner) {
			continue
		}
		nodes := joining.Len()
		for _, other := range reads {
			if other.Answered && other.Owner == r.Owner {
				nodes++
			}
		}
		if nodes >= Majority(len(reads)) {
			return r.Owner, r.State
		}
	}
	return "", ""
}
