package vote

// A Read is what one node knows of a tick.
type Read struct {
	Answered bool
	// Granted: the claim lock is ours there, so nobody else's commit can still come.
	Granted bool
	// Knows: the node's memory began before the tick, and marks of that age were not dropped.
	Knows bool
	// Owner token of the claim that marked the tick there; "": no mark.
	Owner string
	State string // of that mark
	Time  int64  // the node's clock, ms
}

// A TickVerdict says whether a tick may be run.
type TickVerdict uint8

// The verdicts on a tick.
const (
	TickUndecided TickVerdict = iota // somebody may have run it: do not run it, ask again
	TickTaken                        // somebody's mark is on a majority
	TickFree                         // nobody can have run it: commit, then run
)

// DecideTick says whether a tick may be run, from what the nodes know of it. A replica runs a tick
// only when its mark is on a majority of all nodes. So the tick is
//
//   - taken, if one owner's mark is on a majority;
//   - free, if no other owner can have a majority. For each owner, its marks are added to all nodes
//     that were not read, because it may have a mark there too. A node was read only if it granted
//     this claim, since otherwise a commit may still arrive there, and if it remembers the time of
//     the tick;
//   - undecided otherwise.
//
// The marks of several owners never add up. Marks for which ours returns true do not count: this
// process made them and knows that it did not start the tick. See rules 7 and 8 and R1, R2 and R6
// in docs/protocol-review.md.
func DecideTick(reads []Read, ours func(owner string) bool) (verdict TickVerdict, owner, state string) {
	quorum := Majority(len(reads))
	marks := make(map[string]int)  // by owner, on all nodes that answered
	proven := make(map[string]int) // by owner, on nodes that were read
	states := make(map[string]string)
	unread := 0
	for _, r := range reads {
		read := r.Answered && r.Granted && r.Knows
		if !read {
			unread++
		}
		if !r.Answered || r.Owner == "" || ours(r.Owner) {
			continue
		}
		marks[r.Owner]++
		states[r.Owner] = r.State
		if read {
			proven[r.Owner]++
		}
	}
	for x, n := range marks {
		if n >= quorum {
			return TickTaken, x, states[x]
		}
	}
	if unread >= quorum { // also of an owner whose marks were not seen
		return TickUndecided, "", ""
	}
	for x := range marks {
		if proven[x]+unread >= quorum {
			return TickUndecided, x, states[x]
		}
	}
	return TickFree, "", ""
}
