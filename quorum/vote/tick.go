package vote

// A Read is one node's record of a tick.
type Read struct {
	Answered bool
	// Granted means that this claim holds the claim lock on the node, so the node accepts no commit
	// of another claim.
	Granted bool
	// Knows means that the node's dataset is older than the tick, and that the node has not pruned
	// or evicted records of that age.
	Knows bool
	// Owner is the owner token of the claim that committed the tick on the node; "" if there is
	// none.
	Owner string
	State string // of the tick record
	Time  int64  // the node's clock, in ms

	Fencing    uint64 // the fencing token of the tick record
	Since      int64  // a restart or eviction lost the records up to then, in ms; 0 if unknown
	PrunedUpTo int64  // the node has pruned ticks up to this time, in ms
}

// A TickVerdict says whether a tick may be run.
type TickVerdict uint8

// The verdicts on a tick.
const (
	TickUndecided TickVerdict = iota // a replica may have run it: do not run it, read again
	TickTaken                        // one claim's record is on a majority
	TickFree                         // no replica can have run it: commit, then run
)

// DecideTick decides from the nodes' records whether a tick may run. A replica runs a tick only
// after its record is on a majority of all nodes. The tick is therefore
//
//   - taken, if one owner's record is on a majority;
//   - free, if no owner's record can be on a majority;
//   - undecided otherwise.
//
// DecideTick relies on the absence of a record only if the node "was read": the node has answered,
// has granted this claim, and has data for the time of the tick. Every other node is assumed to
// have the record. Suppose that node A has a rival's record of the tick of 03:00:00, and that B and
// C show no record:
//
//   - If B restarted at 03:00:01, it may have lost the record, and the rival may have run the tick.
//   - If B refused this claim, the rival's commit can still arrive there.
//   - If B and C were both read, the rival has only one node of three, and the tick is free.
//
// Records of different owners never add up.
//
// A record is ignored if the function abandoned returns true for its owner token. The function does
// so if this process wrote the record, and knows that it did not start the tick. Without this
// exception, a replica could not try again after the replies to its own commit were lost.
func DecideTick(
	reads []Read, abandoned func(owner string) bool,
) (verdict TickVerdict, owner, state string) {
	quorum := Majority(len(reads))
	records := make(map[string]int) // by owner, on all nodes that answered
	proven := make(map[string]int)  // by owner, on nodes that were read
	states := make(map[string]string)
	unread := 0
	for _, r := range reads {
		read := r.Answered && r.Granted && r.Knows
		if !read {
			unread++
		}
		if !r.Answered || r.Owner == "" || abandoned(r.Owner) {
			continue
		}
		records[r.Owner]++
		states[r.Owner] = r.State
		if read {
			proven[r.Owner]++
		}
	}
	for x, n := range records {
		if n >= quorum {
			return TickTaken, x, states[x]
		}
	}
	if unread >= quorum { // an owner that was not seen could have a majority
		return TickUndecided, "", ""
	}
	for x := range records {
		if proven[x]+unread >= quorum {
			return TickUndecided, x, states[x]
		}
	}
	return TickFree, "", ""
}
