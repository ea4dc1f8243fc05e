package quorum

import (
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
)

// Why a message got no answer. These errors do not wrap context errors, because a caller takes
// those for its own deadline.
var (
	errNodeTimeout = redisnode.ErrTimeout
	errUnsent      = errors.New("not sent in time: the node is not keeping up")
	errClosed      = errors.New("client closed")
)

// NoAnswerInTime reports whether err says that a node did not answer in time, or that the message
// could not be sent in time. The node may be gone or overloaded.
func NoAnswerInTime(err error) bool {
	return errors.Is(err, errNodeTimeout) || errors.Is(err, errUnsent)
}

// FailedBySilence reports whether an attempt failed because nodes did not answer in time: so many
// of these errors say so that the other nodes are no majority. nodes is how many there are in all.
func FailedBySilence[E error](errs []E, nodes int) bool {
	silent := 0
	for _, err := range errs {
		if NoAnswerInTime(err) {
			silent++
		}
	}
	return silent > nodes-Majority(nodes)
}

// A request is one message to one node, from submit to its answer.
type request struct {
	command  *Command
	to       receiver
	deadline time.Duration // see Engine.moment
	node     int16         // the node's index
	guarded  bool          // acquire or plant: counts only if the node's memory is the expected one
	apart    bool          // it need not keep its order with others about the key
	read     bool          // it is part of a readRequest, which is also its receiver

	// Guarded by sender.mu.
	sent     bool     // the node may have seen it
	answered bool     // to was told
	next     *request // the following message about the same key, which waits for this one
	tail     *request // on the one in sender.busy: the last of those that wait for it

	// No batch leaves for its sake before this moment, but it goes along with one that does.
	notBefore time.Duration
}

// atOnce is the notBefore of a request that a caller is waiting for, perhaps before it is submitted.
const atOnce = -1

// A receiver gets one answer to each of its requests, by the deadline. If the node answers after
// that, it gets this answer, too, with late set. It is called on the sender's goroutines, or on the
// submitter's before submit returns, and must not block.
type receiver interface {
	answer(r *request, a answer)
}

// An answer says what became of a request.
type answer struct {
	reply  string
	err    error
	unsent bool // the node surely never saw the request
	void   bool // the node may have done it, but its vote does not count
	late   bool
	twice  bool // it was sent once before, and that was not answered: it may still arrive
}
