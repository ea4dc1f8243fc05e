package quorum

import (
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// An Outcome is the result of an attempt. Unless the verdict is Won nothing is held, and keys that
// may be left on nodes are freed in the background.
type Outcome struct {
	Verdict Verdict
	Err     error // the context's error, if that ended the attempt

	Votes     int           // nodes that granted
	Holder    string        // owner token of the rival found on the most nodes
	Remaining time.Duration // until enough of that rival's keys have ended
	Before    int           // Held: how many clients have waited for longer, as far as known
	Errs      []NodeErr     // of the nodes that gave no vote
	Unraised  bool          // there were votes enough, and too few nodes took the fencing token in time

	Started clock.Reading // before the first byte was sent: validity counts from here
	Token   string        // the claim's owner token
	Fencing uint64        // Won: the fencing token
	Voters  Set           // Won: the nodes that had granted it by then
	Hold    *Hold         // Won: where its keys are
	Reads   []Read        // of a tick: what each node knows of it
	Early   time.Duration // of a tick: until enough nodes' clocks show its instant
}

// Free frees a lock that was won, in the background. After other outcomes there is nothing to do.
func (out Outcome) Free() {
	if out.Verdict == Won {
		out.Hold.giveBack(0)
	}
}

// freeWaits is how long FreeSoon waits at the most.
const freeWaits = 5 * time.Millisecond

// FreeSoon is like Free, but the release waits for a moment, so that it can leave with another message.
// A tick's claim and the run lock of a short run are then freed by one command.
func (out Outcome) FreeSoon() {
	if h := out.Hold; out.Verdict == Won {
		e := h.engine
		h.giveBack(e.group.Timestamp(time.Now()) + min(freeWaits, e.messageTimeout(h.ttl)/8))
	}
}

// A NodeErr is why a node gave no vote.
type NodeErr struct {
	Node int
	Err  error
}

// outcome sums the votes up. Called with a.hold.mu held.
func (a *attempt) outcome(verdict Verdict, err error) Outcome {
	out := Outcome{Verdict: verdict, Err: err, Started: a.started, Token: a.hold.token}
	_, out.Holder = vote.Strongest(a.votes)
	var rivals []time.Duration
	silent := 0
	for i, v := range a.votes {
		switch v.Kind {
		case Pending:
			silent++
		case Granted:
			out.Votes++
		case Refused:
			if v.Holder == out.Holder {
				rivals = append(rivals, a.ballots[i].left)
			}
			out.Before = max(out.Before, int(a.ballots[i].before))
		case Failed:
			out.Errs = append(out.Errs, NodeErr{Node: i, Err: a.ballots[i].err})
		}
	}
	if a.tick != nil {
		out.Reads, out.Early = a.reads()
	}
	switch verdict {
	case Won:
	case NoQuorum:
		out.Remaining = untilVotes(a.ballots)
	default:
		out.Remaining = vote.UntilFree(rivals, out.Votes, silent, Majority(len(a.votes)))
	}
	return out
}

// untilVotes is how long it takes until enough nodes vote: until so many of those that wait now do
// that they make a majority with those that vote already. It is 0 if waiting would not help.
func untilVotes(ballots []ballot) time.Duration {
	missing := Majority(len(ballots))
	var waits []time.Duration
	for i := range ballots {
		var wait *WaitError
		switch err := ballots[i].err; {
		case err == nil:
			missing--
		case errors.As(err, &wait):
			waits = append(waits, wait.Left)
		}
	}
	if missing <= 0 || missing > len(waits) {
		return 0
	}
	slices.Sort(waits)
	return waits[missing-1]
}

// FailedBySilence reports whether an attempt failed because of timeouts: errs has so many of them
// that the other nodes are not a majority. nodes is the total number of nodes.
func FailedBySilence[E error](errs []E, nodes int) bool {
	silent := 0
	for _, err := range errs {
		if NoAnswerInTime(err) {
			silent++
		}
	}
	return silent > nodes-Majority(nodes)
}
