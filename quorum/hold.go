package quorum

import (
	"sync"
	"time"
)

// A Hold knows which nodes have the key of one owner token, from the first request of its attempt to
// the release. Nothing else keeps track of that. For how long the lock is valid is up to the caller.
// Its methods may be called concurrently.
type Hold struct {
	engine *Engine
	name   string
	token  string
	ttl    time.Duration

	sending  sync.Mutex // held while plants are queued, so that none gets behind the release
	released bool       // or handed over; guarded by sending

	mu         sync.Mutex // guards all below, and the attempt
	touched    Set        // nodes that may have the key, now or later
	asked      Set        // of these, where an acquire or a plant is under way
	unanswered Set        // where one was given up, and may still arrive
	voters     Set        // where the key was granted, so that its being there proves something
	barred     Set        // where it was set without a vote, and is being taken back
	attempt    *attempt   // while requests are under way: a held lock does not keep it in memory
	givenBack  *round     // the release that is queued behind them, if nobody goes on to hold the key
}

// Token is the owner token.
func (h *Hold) Token() string { return h.token }

// TTL is the longest that one of the keys may still live.
func (h *Hold) TTL() time.Duration { return h.ttl }

// Voters are the nodes whose word that they have the key counts.
func (h *Hold) Voters() Set {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.voters
}

// HandOver returns the voters, for a Swap by somebody else. Nothing is planted from now on.
func (h *Hold) HandOver() Set {
	h.stopPlanting()
	return h.Voters()
}

func (h *Hold) stopPlanting() {
	h.sending.Lock()
	defer h.sending.Unlock()
	h.released = true
}

// Touched are the nodes that may have the key.
func (h *Hold) Touched() Set {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.touched
}

// Unsure are the nodes where a message without an answer may still bring the key.
func (h *Hold) Unsure() Set {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.asked | h.unanswered
}

// ask notes that the key is on its way to these nodes. Called with h.mu held.
func (h *Hold) ask(nodes Set) { h.touched, h.asked = h.touched|nodes, h.asked|nodes }

// answered notes that the request to a node is over. Called with h.mu held.
func (h *Hold) answered(node Set) {
	if h.asked &^= node; h.asked == 0 {
		h.attempt, h.givenBack = nil, nil
	}
}

// leftNoKey notes that the last acquire did not set the key there; an earlier one still may. Called
// with h.mu held.
func (h *Hold) leftNoKey(node Set) { h.touched &^= node &^ h.unanswered }
