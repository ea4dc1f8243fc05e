package member

import (
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Errors of requests that got no reply. They do not wrap context errors, because a caller would
// mistake those for its own deadline.
var (
	errNodeTimeout = fault.ErrTimeout
	errUnsent      = fault.Unreachable.New("not sent in time: the node is not keeping up")
	errClosed      = fault.Closed.New("client closed")
)

// IsTimeout reports whether err says that a node did not answer in time, or that the request could
// not be sent in time. The node may be down or overloaded.
func IsTimeout(err error) bool {
	return errors.Is(err, errNodeTimeout) || errors.Is(err, errUnsent)
}

// A Request is one command to one node. It must not be copied or changed after it is submitted.
type Request struct {
	command   *script.Command
	to        Receiver
	deadline  time.Duration // a timestamp: the time since the group was created
	node      int16         // the node's index
	guarded   bool          // asks for a vote, which counts only if the dataset is the expected one
	unordered bool          // need not stay in order with other requests about its key
	read      bool          // is part of a readRequest, which is also its receiver

	// Guarded by member.mu.
	sent     bool     // the node may have seen the request
	answered bool     // the receiver has its answer, or is not to get one
	next     *Request // the next request about the same key, which waits for this one
	tail     *Request // the end of that chain; set only on its head, in sender.byKey

	// notBefore is the earliest timestamp at which the request starts a batch. Until then it is
	// sent only with a batch that another request starts.
	notBefore time.Duration
}

// sendNow is the notBefore of a request that a caller is waiting for. It can be set before the
// request is submitted.
const sendNow = -1

// NewRequest returns a request that asks for no vote. Until notBefore, the request is sent only
// together with other requests. notBefore, which may be 0, and deadline are timestamps.
func NewRequest(
	to Receiver, node int, command *script.Command, notBefore, deadline time.Duration,
) Request {
	return Request{command: command, to: to, node: int16(node), deadline: deadline,
		notBefore: notBefore, unordered: command.Script.Unordered}
}

// NewVoteRequest returns a request for a node's vote, which the restart guard checks. deadline is a
// timestamp.
func NewVoteRequest(
	to Receiver, node int, command *script.Command, deadline time.Duration,
) Request {
	return Request{command: command, to: to, node: int16(node), deadline: deadline, guarded: true}
}

// Node returns the index of the request's node.
func (r *Request) Node() int { return int(r.node) }

// A Receiver gets one answer to each of its requests, by the request's deadline. If the node
// replies after the deadline, the Receiver also gets that reply, with Late set.
//
// Receive is called on a goroutine of the group, or on the submitter's goroutine before Submit or
// Send returns. It must not block.
type Receiver interface {
	Receive(r *Request, a Answer)
}

// An Answer is the outcome of a request.
type Answer struct {
	Reply  string
	Err    error
	Void   bool // the node may have set the key, but its vote does not count
	Late   bool // the request already had an answer, at its deadline
	Resent bool // an earlier copy of the request got no reply, and may still reach the node

	unsent bool // the node never saw the request

	Server redisinfo.ServerID // that sent Reply, if the restart guard has checked that
}

// answerOf returns the answer to a call whose batch has ended with batchErr.
//
// A batch can fail after some of its round trips. The guard has then not checked their replies, so
// none of them proves a vote or a held key. An error reply, such as NOSCRIPT, was still to be
// retried, so the batch's error is the cause.
func answerOf(call *redisnode.Call, batchErr error) Answer {
	isProof := call.Guarded || call.Command.Script.NeedsKey
	if batchErr != nil && (isProof || call.Reply == "") {
		return Answer{Err: batchErr, Void: call.Reply != ""}
	}
	answer := Answer{Reply: call.Reply, Err: call.Err, Void: call.Void}
	if call.Err == nil {
		answer.Server = call.Server
	}
	return answer
}

func answerAll(requests []*Request, a Answer) {
	for _, r := range requests {
		r.to.Receive(r, a)
	}
}

// noEffectCodes are the Redis error codes that mean that a script changed nothing: the node refused
// the whole script, or its first write. NOPERM and WRONGTYPE are not listed, because they can occur
// after the first write.
var noEffectCodes = []string{
	"NOAUTH", "WRONGPASS", "LOADING", "BUSY", "READONLY", "MISCONF", "OOM", "NOREPLICAS",
	"MASTERDOWN", "MOVED", "ASK", "CROSSSLOT", "CLUSTERDOWN", "TRYAGAIN", "NOSCRIPT",
}

// NeverRan reports whether the request certainly had no effect on the node.
func (a Answer) NeverRan() bool {
	if a.unsent {
		return true
	}
	if a.Err == nil || a.Void {
		return false
	}
	return errors.Is(a.Err, guard.ErrSkipped) || redisnode.HasCode(a.Err, noEffectCodes...)
}
