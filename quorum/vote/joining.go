package vote

import "slices"

// While some nodes are joining, clients with the previous list of nodes may still run. Say that D
// and E are joining A, B and C. A client with the previous list holds a lock with keys on A and B.
// To a client with the new list, two keys of five look like a split vote, and not like a holder.
// The functions in this file recognize the keys and the tick records of a client with the previous
// list. Their results can only make a client give up, and never let it win.

// Blockers returns the owner tokens that keep this client from getting the lock. A token blocks if
// the nodes that have a key with that token, plus the joining nodes, are a majority. Joining nodes
// never vote, so too few nodes are left for this client while those keys exist.
//
// A blocking token belongs either to a holder with the previous list, or to a contender that is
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

// BlockingRecord returns the owner and the state of a record that blocks the tick, or empty strings
// if there is none. A record blocks if the nodes that have the record, plus the joining nodes, are
// a majority. DecideTick never finds such a tick free, so reading the nodes again is useless. As in
// DecideTick, a record is ignored if the function abandoned returns true for its owner.
//
// The owner is usually a replica with the previous list that has taken the tick. The owner can also
// be a replica whose commit is incomplete. The caller may leave the tick to that replica too, which
// will finish or repeat its commit. If that replica crashes first, the tick is lost. But a crash
// right after a complete commit loses the tick as well.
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
