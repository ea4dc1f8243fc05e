package quorum

import (
	"errors"
	"math"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// A ballot is what an attempt knows of one node besides its vote.
type ballot struct {
	request  request  // the first message
	out      *request // the message that is out; the vote is that of the last answer, or Pending
	again    bool     // a silent node was asked once more
	before   uint8    // see Outcome.Before
	left     time.Duration
	register uint64
	granted  grounds // with a vote
	err      error
}

// votesFrom returns when a node begins to vote, by its own clock. Its memory began at since, its
// admission says that it votes from from on, and most is the largest MaxTTL that it knows of.
func votesFrom(since, from, most time.Duration) time.Duration { return max(from, since+most) }

// later returns how much longer a node has to wait than it knows. It knows most as the largest
// MaxTTL, but another node may know a larger one.
func (e *Engine) later(most time.Duration) time.Duration { return max(0, e.largest.Load().d-most) }

// waits returns an error if the node may not vote yet by the largest MaxTTL that any node knows of.
// The script on the node cannot judge that, because it sees only what its own node knows.
func (e *Engine) waits(reply script.Reply, err error) error {
	if err != nil || reply.Since == 0 {
		return err
	}
	e.noteMaxTTL(reply.MaxTTL)
	return e.mayNotVote(groundsOf(reply), reply.Letter == script.Waits)
}

// grounds say why a node's vote counts: the largest MaxTTL that it knows of, and how long it still
// had to wait because of that when it answered. If left is 0 or less, it did not have to wait. The
// zero value means that nothing is known.
type grounds struct{ left, maxTTL time.Duration }

// anOperatorsWord is the value of grounds.left for a node that votes whatever the largest MaxTTL
// is: its guard is off, or an operator has admitted it.
const anOperatorsWord = math.MinInt64 / 2

func groundsOf(r script.Reply) grounds {
	left := time.Duration(anOperatorsWord)
	if r.Since != 0 && r.From != 0 {
		left = votesFrom(r.Since, r.From, r.MaxTTL) - r.Time
	}
	return grounds{left, r.MaxTTL}
}

// mayNotVote returns an error if a node with these grounds may not vote yet. waits is true if the
// node said so itself.
func (e *Engine) mayNotVote(g grounds, waits bool) error {
	if g.left == anOperatorsWord {
		return nil
	}
	left := g.left + e.later(g.maxTTL)
	if left > 0 || waits {
		return e.waitError(left)
	}
	return nil
}

// take turns an answer of a node into a vote, and notes in h what it says of the key.
func (b *ballot) take(h *Hold, node Set, reply script.Reply, err error, got answer) Vote {
	b.err = err
	b.out = nil
	h.answered(node)
	if got.twice {
		h.unanswered |= node
	}
	if err == nil {
		switch reply.Letter {
		case script.Done, script.Ours:
			b.register, b.granted = reply.Register, groundsOf(reply)
			h.voters |= node
			return Vote{Kind: Granted}
		case script.Rival:
			h.leftNoKey(node)
			b.left, b.before = reply.Left, uint8(reply.Before)
			return Vote{Kind: Refused, Holder: reply.Holder}
		case script.Waits:
			b.err = &WaitError{}
		case script.Early:
			b.err = errEarly
		default:
			b.err = errUnknownMemory
		}
	}
	switch {
	case reply.Letter == script.Waits, reply.Letter == script.Unknown,
		reply.Letter == script.Early, neverRan(got):
		h.leftNoKey(node)
	default:
		h.unanswered |= node
	}
	return Vote{Kind: Failed}
}

var errEarly = errors.New("not voting yet: the tick is not due by the node's clock")

var errUnknownMemory = errors.New("not voting: restarted or flushed since the last handshake")
