package quorum

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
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
	started := e.set.Clock.Now()
	p := &poll{engine: e, question: askExtend}
	p.decided = func(p *poll) {
		x := Extension{Started: started}
		x.Tally, x.Errs = p.sum()
		x.Verdict = DecideHold(x.Tally, e.Quorum())
		if x.Verdict != HoldKept {
			x.Holder, x.Remaining = p.rival()
		}
		decided(x)
	}
	p.complete = func(p *poll) {
		var missing Set
		for i := range p.answers {
			a := &p.answers[i]
			if a.err == nil && a.letter() != script.Done && a.letter() != script.Rival {
				missing |= 1 << i // nobody's, or not known to have the key
			}
		}
		complete(missing)
	}
	p.send(e.extendMessage(h.name, h.token, ttl, keepRegister), h.Voters(), h.Touched(),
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
	command := e.acquireMessage(new(acquireParcel), h.name, &h.token, ttl, &fencing)
	deadline := e.moment(time.Now().Add(e.messageTimeout(ttl)))
	for i, s := range e.senders {
		if nodes.Has(i) {
			e.count.Plants.Add(1)
			s.submit(&request{command: command, to: h, node: int16(i), deadline: deadline, guarded: true})
		}
	}
}

// answer takes in a node's answer to a plant.
func (h *Hold) answer(r *request, got answer) {
	if got.late {
		return
	}
	granted, void, node := false, got.void, Set(1)<<r.node
	if got.err == nil {
		reply, err := script.ParseAcquire(got.reply)
		if err == nil && (reply.Letter == script.Done || reply.Letter == script.Ours) {
			granted = h.engine.waits(reply, nil) == nil
			void = !granted
		}
	}
	h.mu.Lock()
	h.answered(node)
	if got.twice || got.err != nil && !void && !neverRan(got) {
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
