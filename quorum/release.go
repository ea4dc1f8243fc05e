package quorum

import (
	"time"

	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// Keys are what a release is about.
type Keys struct {
	Name   string
	Token  string
	TTL    time.Duration // the longest that one of them may still live
	Nodes  Set
	Keep   time.Duration // they stay this long at the least
	Silent bool          // the lock does not become free by it, so nobody who waits is called

	notBefore time.Duration // see member.NewRequest
}

// Release frees the lock on all nodes that may have the key; if keep is not 0, after that time. It does
// not block. Nodes that do not confirm are asked again in the background until the keys have expired.
//
// decided, if not nil, is called once: when a majority is known not to have our key, when a rival
// has a majority, or when all have answered.
func (h *Hold) Release(keep time.Duration, decided func(Freeing)) {
	h.stopPlanting()
	h.mu.Lock()
	if keep == 0 { // otherwise the key has to stay on all nodes
		h.recall()
	}
	keys := h.keys(h.touched)
	h.mu.Unlock()
	keys.Keep = keep
	h.engine.release(keys, h.Unsure, decided, nil)
}

// recall takes back requests for the lock that have not left yet, if there is load. Called with h.mu
// held.
func (h *Hold) recall() {
	if h.attempt != nil && h.engine.group.UnderLoad() {
		h.attempt.withdraw()
	}
}

// giveBack frees what an attempt has got, which nobody goes on to hold. For notBefore see member.NewRequest.
func (h *Hold) giveBack(notBefore time.Duration) {
	keys := h.keys(h.Touched())
	if keys.Nodes == 0 {
		return
	}
	// Others can have taken it for a lock, and wait for its end, only if a majority had it. If
	// contenders told of less than that, they would wake each other without end.
	keys.Silent = keys.Nodes.Len() < h.engine.Quorum()
	keys.notBefore = notBefore
	p := h.engine.release(keys, h.Unsure, nil, nil)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.attempt != nil {
		h.givenBack = p
	}
}

// spare takes back a release to node i, if it has not left. It was queued behind an acquire, which the
// node has refused meanwhile.
func (p *round) spare(i int) {
	if r := &p.answers[i].request; p.engine.group.CancelQueued(r) {
		p.Receive(r, member.Answer{Reply: saidNobody})
	}
}

// takeBack frees the key on nodes that may have set it without a valid vote. It must not stay
// there, because an extend would take it for proof that the node remembers (protocol review, P1).
// These nodes are barred until they have confirmed the release, because it could delete a new key.
func (h *Hold) takeBack(nodes Set, silent bool) {
	keys := h.keys(nodes)
	keys.Silent = silent
	h.engine.release(keys, h.Unsure, nil, func(sure Set) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.barred, h.unanswered = h.barred&^sure, h.unanswered&^sure
	})
}

func (h *Hold) keys(nodes Set) Keys {
	return Keys{Name: h.name, Token: h.token, TTL: h.ttl, Nodes: nodes}
}

// Release frees keys that have no Hold. unsure are the nodes where an earlier message may still
// bring one. It does not block.
func (e *Engine) Release(keys Keys, unsure Set) {
	e.release(keys, func() Set { return unsure }, nil, nil)
}

// A Freeing is the result of a release.
type Freeing struct {
	Tally     Tally
	Errs      []NodeErr
	Holder    string
	Remaining time.Duration
}

// A releaseRound has room for its message, so that a release is one allocation.
type releaseRound struct {
	round
	buf command.ReleaseBuffer
}

// release sends a release. unsure is asked when all have answered. By then it is usually empty,
// because a release reaches a node after the messages before it.
//
// complete, if not nil, is called with the nodes that have confirmed for good: once when all have
// answered, and again for each that confirms later.
func (e *Engine) release(
	keys Keys, unsure func() Set, decided func(Freeing), complete func(sure Set),
) *round {
	until, touched := time.Now().Add(keys.TTL), keys.Nodes
	room := &releaseRound{round: round{engine: e, question: askRelease, notBefore: keys.notBefore}}
	p := &room.round
	message := e.commands.Release(&room.buf, keys.Name, keys.Token, keys.Keep, keys.Silent)
	p.decided = func(p *round) {
		if decided == nil {
			return
		}
		f := Freeing{}
		f.Tally, f.Errs = p.sum()
		if f.Tally.Rival > 0 {
			f.Holder, f.Remaining = p.rival()
		}
		decided(f)
	}
	p.complete = func(p *round) {
		unsure := unsure()
		var sure Set
		for i := range p.answers {
			a := &p.answers[i]
			if !touched.Has(i) {
				continue // not asked: the key there may be wanted
			}
			// If an earlier message may still arrive, it can bring the key back after any answer.
			var settled func()
			if complete != nil {
				settled = func() { complete(1 << i) }
			}
			if unsure.Has(i) || a.err != nil {
				p.engine.group.RetryRelease(i, message, until, unsure.Has(i), settled)
			} else {
				sure |= 1 << i
			}
		}
		if complete != nil && sure != 0 {
			complete(sure)
		}
	}
	p.send(message, touched, 0, e.settings.NodeTimeout)
	return p
}
