package vote

// A Tally counts the answers to a message about a key that was ours.
type Tally struct {
	Ours    int // done: prolonged, raised, freed
	Nobody  int
	Rival   int
	Twice   int // of Rival: to a message that had been sent before, which may have done it
	Failed  int
	Pending int
}

// HoldVerdict says whether the nodes still have a lock that was held.
type HoldVerdict uint8

// The verdicts on a held lock.
const (
	HoldUnknown HoldVerdict = iota // too few answers either way
	HoldKept                       // a majority still had our key
	HoldGone                       // on a majority it is nobody's or a rival's
)

// DecideHold says what the answers to an extend amount to. Only nodes that still had our key count
// for it. Where the key was planted meanwhile it proves nothing about the time before.
func DecideHold(t Tally, quorum int) HoldVerdict {
	switch {
	case t.Ours >= quorum:
		return HoldKept
	case t.Nobody+t.Rival >= quorum:
		return HoldGone
	}
	return HoldUnknown
}
