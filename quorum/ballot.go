package quorum

import (
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// A ballot is what an attempt knows of one node besides its vote.
type ballot struct {
	request  member.Request  // the first message
	out      *member.Request // the message that is out; the vote is that of the last answer, or Pending
	again    bool            // a silent node was asked once more
	before   uint8           // see Outcome.Before
	left     time.Duration
	register uint64
	granted  member.Quarantine // with a vote
	err      error
}

// take turns an answer of a node into a vote, and notes in h what it says of the key.
func (b *ballot) take(h *Hold, node Set, reply script.Reply, err error, got member.Answer) Vote {
	b.err = err
	b.out = nil
	h.answered(node)
	if got.Resent {
		h.unanswered |= node
	}
	if err == nil {
		switch reply.Letter {
		case script.Done, script.Ours:
			b.register, b.granted = reply.Register, member.QuarantineOf(reply)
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
		reply.Letter == script.Early, got.NeverRan():
		h.leftNoKey(node)
	default:
		h.unanswered |= node
	}
	return Vote{Kind: Failed}
}

var errEarly = errors.New("not voting yet: the tick is not due by the node's clock")

var errUnknownMemory = errors.New("not voting: restarted or flushed since the last handshake")
