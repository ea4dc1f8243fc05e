package vote

import (
	"slices"
	"time"
)

// A Vote is one node's reply to a request for a lock.
type Vote struct {
	Kind   VoteKind
	Holder string // for Refused: the owner token found on the node
}

// VoteKind is the kind of a vote.
type VoteKind uint8

// The kinds of votes.
const (
	Pending VoteKind = iota // no reply yet
	Granted                 // the key on the node is ours
	Refused                 // the key on the node belongs to another client
	Failed                  // no vote: an error, a timeout, or a node that may not vote
)

// A Verdict is the result of counting the votes for a lock.
type Verdict uint8

// The verdicts.
const (
	Undecided Verdict = iota // pending replies can still change the result
	Won                      // a majority granted the lock
	Held                     // a majority names the same other holder
	Split                    // enough nodes voted, but no client can reach a majority
	NoQuorum                 // too few nodes voted
)

func (v Verdict) String() string {
	return [...]string{"undecided", "won", "held", "split", "no quorum"}[v]
}

// Decide counts the votes. No pending reply can change any verdict except Undecided.
//
// The verdict is Held only if one other client has a majority. Refusals that name different clients
// do not add up, because none of those clients holds the lock, and perhaps none ever will.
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
	other, _ := Strongest(votes)
	switch {
	case granted >= quorum:
		return Won
	case other >= quorum:
		return Held
	case len(votes)-failed < quorum:
		return NoQuorum
	case granted+pending >= quorum, other+pending >= quorum:
		return Undecided
	case pending > 0 && len(votes)-failed-pending < quorum:
		// Of five nodes, say that one grants the lock, one refuses it, and two fail. No client can
		// win. But the last reply still decides between Split and NoQuorum, and the caller treats
		// these verdicts differently.
		return Undecided
	}
	return Split
}

// Strongest returns the other client that holds the most nodes, and how many nodes it holds. Ties
// are broken by owner token, as in Stand.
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
		if n > nodes || (n == nodes && winsTie(votes[i].Holder, holder)) {
			nodes = n
			holder = votes[i].Holder
		}
	}
	return nodes, holder
}

// A Standing is a contender's position in a split vote.
type Standing uint8

// The standings.
const (
	Unclear Standing = iota // a pending reply could change the position
	Leads                   // the contender keeps its nodes and asks the others again
	Trails                  // the contender releases its nodes
)

// Stand reports whether the contender with this owner token leads a split vote. The contender with
// the most nodes leads, and the random part of the token breaks a tie. Contenders that see the same
// votes thus agree on who leads. Contenders that see different votes may both believe that they
// lead, so each must call Stand again after every reply.
//
// The standing is Unclear while pending replies could change it. A failed node counts for no
// contender, so the caller should ask the failed nodes once more before it acts on Trails.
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
	other, holder := Strongest(votes)
	// The pending nodes may all name a contender that has not been seen, and that wins a tie.
	beatsUnseen := pending == 0 || granted > pending
	switch {
	case isAhead(granted, token, other+pending, holder) && beatsUnseen:
		return Leads // even if the strongest rival gets all pending nodes
	case other > 0 && !isAhead(granted+pending, token, other, holder):
		return Trails // even if this contender gets all pending nodes
	case pending > 0:
		return Unclear
	}
	return Trails
}

// isAhead reports whether a contender beats a rival. The first two arguments are the contender's
// number of nodes and its owner token. The last two are the same for the rival, whose token is ""
// if no node has named a rival.
func isAhead(nodes int, token string, otherNodes int, other string) bool {
	if nodes != otherNodes {
		return nodes > otherNodes
	}
	return other == "" || winsTie(token, other)
}

// UntilFree returns the minimum time until a majority of the nodes is free. The slice rivals has
// the remaining TTL of each key of another client; a negative TTL means that the key never expires.
// UntilFree may modify the slice. The argument free is the number of nodes that are free now, and
// the argument silent is the number of nodes that did not answer.
//
// Nodes that did not answer count as already free. Suppose that a lock's key has 5 s left on node
// A. On node B, whose clock was set back, the key has an hour left. The third node, C, is silent. A
// waiting client should try again in 5 s, when A and C can be a majority, and not sleep for the
// hour.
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
