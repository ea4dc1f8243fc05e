package quorum

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// An Extension is the result of a request to prolong a lock.
type Extension struct {
	Verdict   HoldVerdict
	Started   clock.Reading // a new validity counts from here
	Tally     Tally
	Errs      []NodeErr
	Holder    string        // the rival found on the most nodes
	Remaining time.Duration // what it has left
	Hold      *Hold         // Swap: the lock under its new token, if it was kept
	Err       error         // Swap: the context's error, if that ended it
}

// Extend asks the voters to prolong the key. It does not block. It calls decided
// once, as soon as the verdict is certain; and complete once, when all nodes have answered or timed
// out, with those that have no key and so can be planted. Both run on the engine's goroutines and
// must not block.
func (h *Hold) Extend(ttl time.Duration, keepRegister bool,
	decided func(Extension), complete func(missing Set),
) {
	e := h.engine
	started := e.settings.Clock.Now()
	p := &round{engine: e, question: askExtend}
	p.decided = func(p *round) {
		x := Extension{Started: started}
		x.Tally, x.Errs = p.sum()
		x.Verdict = DecideHold(x.Tally, e.Quorum())
		if x.Verdict != HoldKept {
			x.Holder, x.Remaining = p.rival()
		}
		decided(x)
	}
	p.complete = func(p *round) {
		var missing Set
		for i := range p.answers {
			a := &p.answers[i]
			if a.err == nil && a.letter() != script.Done && a.letter() != script.Rival {
				missing |= 1 << i // nobody's, or not known to have the key
			}
		}
		complete(missing)
	}
	p.send(e.commands.Extend(h.name, h.token, ttl, keepRegister), h.Voters(), h.Touched(),
		e.messageTimeout(ttl))
}

// Plant gives the key to the nodes that miss it. It does not block, and does nothing once Release was
// called. For a node a plant is an acquire under all its rules; if it grants it, it counts in later
// extends.
func (h *Hold) Plant(missing Set, ttl time.Duration, fencing uint64) {
	h.sending.Lock()
	defer h.sending.Unlock()
	if h.released {
		return
	}
	e := h.engine
	h.mu.Lock()
	h.voters &^= missing
	nodes := missing &^ (h.barred | h.asked) & e.answering()
	h.ask(nodes)
	h.mu.Unlock()
	acquire := e.commands.Acquire(new(command.AcquireBuffer), h.name, &h.token, ttl, &fencing)
	deadline := e.group.Timestamp(time.Now().Add(e.messageTimeout(ttl)))
	for i := range e.nodes {
		if nodes.Has(i) {
			e.count.Plants.Add(1)
			r := member.NewVoteRequest((*repairReceiver)(h), i, acquire, deadline)
			e.group.Submit(&r)
		}
	}
}

// A repairReceiver is a Hold that receives the answers to its repairs. It is a separate type so that
// Receive is not a method of Hold.
type repairReceiver Hold

func (to *repairReceiver) Receive(r *member.Request, got member.Answer) {
	h := (*Hold)(to)
	if got.Late {
		return
	}
	granted, void, node := false, got.Void, Set(1)<<r.Node()
	if got.Err == nil {
		reply, err := script.ParseAcquire(got.Reply)
		if err == nil && (reply.Letter == script.Done || reply.Letter == script.Ours) {
			granted = h.engine.group.CheckVote(r, reply, 0) == nil // the time matters only for a refusal
			void = !granted
		}
	}
	h.mu.Lock()
	h.answered(node)
	if got.Resent || got.Err != nil && !void && !got.NeverRan() {
		h.unanswered |= node
	}
	if granted {
		h.voters |= node
	}
	if void {
		h.barred |= node
	}
	h.mu.Unlock()
	if void {
		h.takeBack(node, true)
	}
}
