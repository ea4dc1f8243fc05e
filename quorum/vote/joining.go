package vote

import "slices"

// While some nodes are joining, clients with the previous list of nodes may still run. Say that D
// and E are joining A, B and C. A client with the previous list holds a lock with keys on A and B.
// To a client with the new list, two keys of five look like a split vote, and not like a holder.
// The functions in this file recognize such keys, and such records of ticks. They only ever make a
// client give up.

// Blockers returns the owner tokens whose keys would be a majority together with the joining nodes.
// While such keys stay, no other client of this list can get the lock. The owner is a holder with
// the previous list, or a contender that is about to win or to release its keys.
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

// BlockingRecord returns the owner and the state of a tick record that would be on a majority
// together with the joining nodes, or empty strings. DecideTick never finds such a tick free, so
// asking again is useless. abandoned is as for DecideTick.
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
