package vote

import (
	"slices"
	"time"
)

// A Vote is what one node said when it was asked for a lock.
type Vote struct {
	Kind   VoteKind
	Holder string // Refused: the owner token found on the node
}

// VoteKind is the kind of a vote.
type VoteKind uint8

// The kinds of votes.
const (
	Pending VoteKind = iota // nothing yet
	Granted                 // the key there is ours
	Refused                 // the key there is somebody else's
	Failed                  // no vote: an error, no answer in time, or a node that may not vote
)

// A Verdict is what the votes for a lock amount to.
type Verdict uint8

// The verdicts.
const (
	Undecided Verdict = iota // answers that are still out can change the outcome
	Won                      // a majority granted
	Held                     // a majority names one and the same other holder
	Split                    // enough nodes voted, but for nobody can it become a majority
	NoQuorum                 // too few nodes voted
)

func (v Verdict) String() string {
	return [...]string{"undecided", "won", "held", "split", "no quorum"}[v]
}

// Decide says what the votes amount to. Unless the verdict is Undecided it is final: no answer that
// is still pending can change it.
//
// The verdict is Held only if one rival has a majority. Refusals by several rivals do not add up:
// none of them holds the lock, and perhaps none ever will.
func Decide(votes []Vote) Verdict {
	quorum := Majority(len(votes))
	var granted, failed, pending int
	for i := range votes {
		switch votes[i].Kind {
		case Pending:
			pending++
		case Granted:
			granted++
		case Failed:
			failed++
		}
	}
	rival, _ := Strongest(votes)
	switch {
	case granted >= quorum:
		return Won
	case rival >= quorum:
		return Held
	case len(votes)-failed < quorum:
		return NoQuorum
	case granted+pending >= quorum, rival+pending >= quorum:
		return Undecided
	case pending > 0 && len(votes)-failed-pending < quorum:
		return Undecided // it will be split or no quorum, and the difference matters to the caller
	}
	return Split
}

// Strongest is the rival found on the most nodes, and on how many; of several, the one whose
// token goes first.
func Strongest(votes []Vote) (nodes int, holder string) {
	for i := range votes {
		if votes[i].Kind != Refused {
			continue
		}
		n := 0
		for j := range votes {
			if votes[j].Kind == Refused && votes[j].Holder == votes[i].Holder {
				n++
			}
		}
		if n > nodes || n == nodes && goesFirst(votes[i].Holder, holder) {
			nodes, holder = n, votes[i].Holder
		}
	}
	return nodes, holder
}

// A Standing says how a contender is doing when the votes are split.
type Standing uint8

// The standings.
const (
	Unclear Standing = iota // a node that has not answered could change it
	Leads                   // stays, and asks the missing nodes again
	Trails                  // gives its nodes back
)

// Stand says whether the contender with this owner token leads a split vote. The one with the most
// nodes does; of several with equally many, the one whose token comes first. Contenders that see
// the same votes thus agree on one leader. Contenders that see different votes may both think that
// they lead, so each has to judge anew at every answer (protocol review, V1, V4).
//
// The standing is Unclear as long as pending nodes could change it. Failed nodes count for nobody,
// so ask them once more before you act on Trails (V2).
func Stand(votes []Vote, token string) Standing {
	var granted, pending int
	for i := range votes {
		switch votes[i].Kind {
		case Granted:
			granted++
		case Pending:
			pending++
		}
	}
	rival, holder := Strongest(votes)
	switch {
	case ahead(granted, token, rival+pending, holder) && (pending == 0 || granted > pending):
		return Leads
	case rival > 0 && !ahead(granted+pending, token, rival, holder):
		return Trails
	case pending > 0:
		return Unclear
	case ahead(granted, token, rival, holder):
		return Leads
	}
	return Trails
}

// ahead reports whether a contender with this many nodes goes before a rival with that many.
func ahead(nodes int, token string, rivalNodes int, rival string) bool {
	if nodes != rivalNodes {
		return nodes > rivalNodes
	}
	return rival == "" || goesFirst(token, rival)
}

// UntilFree is how long it takes at the least until a majority of the nodes is free, because enough
// of the rival's keys have expired. Silent nodes count as free already. Otherwise a node with a
// wrong clock, whose key outlives the others by an hour, could make a waiter sleep for that hour. A
// key that never expires counts as the longest time there is.
func UntilFree(rivals []time.Duration, free, silent, quorum int) time.Duration {
	if len(rivals) == 0 || free >= quorum {
		return 0
	}
	for i, left := range rivals {
		if left < 0 {
			rivals[i] = 1<<63 - 1
		}
	}
	slices.Sort(rivals)
	missing := max(quorum-free-silent, 1)
	return rivals[min(missing, len(rivals))-1]
}
