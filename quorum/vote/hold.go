package vote

// A Tally counts the replies to a request about a lock that this client held.
type Tally struct {
	Ours    int // the key was ours, and the request succeeded
	Nobody  int // the key was missing
	Rival   int // the key belonged to another client
	Twice   int // the Rival replies to a resent request, whose first copy may have succeeded
	Failed  int
	Pending int
}

// HoldVerdict says whether the nodes still have a lock that was held.
type HoldVerdict uint8

// The verdicts on a held lock.
const (
	HoldUnknown HoldVerdict = iota // too few replies to decide
	HoldKept                       // a majority still had our key
	HoldGone                       // on a majority the key is missing or belongs to another client
)

// DecideHold decides whether a lock is still held, from the replies to a renewal. Only nodes that
// still had our key count toward HoldKept.
//
// A node without the key does not count, even though the key could be set there again. Suppose that
// most nodes lose the key at 03:00:00, and that a rival holds the lock from 03:00:01 to 03:00:02. A
// renewal at 03:00:03 finds those nodes free. If they counted, the renewal would succeed, and this
// client would never learn that the rival has held the lock in between.
func DecideHold(t Tally, quorum int) HoldVerdict {
	switch {
	case t.Ours >= quorum:
		return HoldKept
	case t.Nobody+t.Rival >= quorum:
		return HoldGone
	}
	return HoldUnknown
}
