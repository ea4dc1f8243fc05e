package round

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Round sends one command to a set of nodes and tallies their answers. It reports through
// callbacks, so it needs no goroutine of its own. Set its fields before it sends.
type Round struct {
	Nodes    *member.Group
	Kind     *Kind
	Decided  func(*Round) // called when the outcome is certain or all have answered; then nil
	Complete func(*Round) // called once, when all nodes have answered

	Context context.Context // the caller's, for its values only; nil for background work

	// Granted holds the nodes that should have the key, if a caller waits for this release.
	Granted vote.Set

	mu      sync.Mutex // guards the fields below
	tally   vote.Tally
	missed  vote.Set // nodes that lacked our key when the first copy of a release arrived
	answers []roundAnswer
	storage [5]roundAnswer // backs answers for up to five nodes
}

// noKeyReply is the reply assumed for a node that was not asked because it has no key of ours.
var noKeyReply = string(rune(script.NoKey))

// Send sends the command to the nodes in asked. Nodes in unknown count as failed, because they may
// have the key. All other nodes count as not having the key.
func (r *Round) Send(command *script.Command, asked, unknown vote.Set, timeout time.Duration) {
	r.SendWith(command, asked, unknown, timeout, Options{})
}

// Options say how a round's requests reach the nodes' senders.
type Options struct {
	NotBefore time.Duration // until this timestamp, requests are sent only along with others
	MayBlock  bool          // the caller waits for the outcome anyway; see member.Group.Send
}

// SendWith is Send with options.
func (r *Round) SendWith(
	command *script.Command, asked, unknown vote.Set, timeout time.Duration, opts Options,
) {
	n := r.Nodes.Len()
	if n <= len(r.storage) {
		r.answers = r.storage[:n]
	} else {
		r.answers = make([]roundAnswer, n)
	}
	deadline := r.Nodes.Timestamp(time.Now().Add(timeout))
	receiver := r.receiverFor(command)
	for i := range n {
		switch {
		case asked.Has(i) && r.Kind.CheckVote != nil:
			r.tally.Pending++
			r.answers[i].request = member.NewVoteRequest(receiver, i, command, deadline)
		case asked.Has(i):
			r.tally.Pending++
			r.answers[i].request = member.NewRequest(receiver, i, command, opts.NotBefore, deadline)
		case unknown.Has(i):
			r.tally.Failed++
		default:
			r.tally.Nobody++
			r.missed |= 1 << i
			r.answers[i].Text = noKeyReply
		}
	}
	// Answers can arrive after the first Submit, so read nothing here that they modify.
	for i := range n {
		switch {
		case !asked.Has(i):
		case opts.MayBlock:
			r.Nodes.Send(context.Background(), &r.answers[i].request)
		default:
			r.Nodes.Submit(&r.answers[i].request)
		}
	}
	if asked == 0 {
		r.Decided(r)
		if r.Complete != nil {
			r.Complete(r)
		}
	}
}

// Start sends the command, and returns a channel that is closed when the outcome is decided.
func (r *Round) Start(
	ctx context.Context, command *script.Command, asked, unknown vote.Set, timeout time.Duration,
) <-chan struct{} {
	decided := make(chan struct{})
	r.Context = ctx
	r.Decided = func(*Round) { close(decided) }
	r.Send(command, asked, unknown, timeout)
	return decided
}

// Run sends the command and blocks until the outcome is decided, for at most the timeout. It
// returns an error if ctx ends or the group is stopped first. Later answers are still counted.
func (r *Round) Run(
	ctx context.Context, command *script.Command, asked, unknown vote.Set, timeout time.Duration,
) error {
	decided := r.Start(ctx, command, asked, unknown, timeout)
	return r.Nodes.Await(ctx, decided, nil)
}

// ReadAll sends a read to all nodes, and blocks until they have answered, but only briefly for a
// silent minority. The kind must be decided by MajorityAnswered. For the error, see Run.
func (r *Round) ReadAll(ctx context.Context, command *script.Command) error {
	began := time.Now()
	complete := make(chan struct{})
	r.Complete = func(*Round) { close(complete) }
	if err := r.Run(ctx, command, r.Nodes.All(), 0, r.Nodes.RequestTimeout()); err != nil {
		return err
	}
	cutoff := member.MinorityCutoff(r.Nodes.MinorityWaitLeft(r.Unanswered(), time.Since(began)))
	if err := r.Nodes.Await(ctx, complete, cutoff); err != member.ErrCutOff {
		return err
	}
	return nil // the majority's answers are enough
}

// Caller returns the context of the call that waits for the round, or nil.
func (r *Round) Caller() context.Context { return r.Context }

// Receive counts a node's answer, and calls the callbacks that are due.
func (r *Round) Receive(req *member.Request, got member.Answer) {
	if got.Late {
		r.Nodes.Counters().Late.Add(1)
		return
	}
	reply, err := script.Reply{}, got.Err
	if err == nil {
		reply, err = r.Kind.Parse(got.Reply)
	}
	if err == nil && r.Kind.CheckVote != nil {
		err = r.Kind.CheckVote(req, reply)
	}
	if err == nil && reply.Letter == script.Done && r.Kind.OnSuccess != nil {
		err = r.Kind.OnSuccess(req.Node(), Receipt{Server: got.Server, Time: reply.Time})
	}
	r.mu.Lock()
	a := &r.answers[req.Node()]
	a.Err = err
	if err == nil {
		a.Text = got.Reply
	}
	r.count(reply, err, got.Resent)
	if !got.Resent && (reply.Letter == script.NoKey || reply.Letter == script.OtherOwner) {
		r.missed |= 1 << req.Node()
	}
	var decided func(*Round)
	if r.tally.Pending == 0 || (r.Kind.Enough(r.netTally(), len(r.answers)) && !r.mayShowLoss()) {
		decided = r.Decided
		r.Decided = nil
	}
	completes := r.tally.Pending == 0
	var needed []*member.Request
	if r.Decided != nil {
		needed = r.Nodes.Needed(func(i int) *member.Request {
			if a := &r.answers[i]; a.Text == "" && a.Err == nil {
				return &a.request
			}
			return nil
		})
	}
	r.mu.Unlock()
	r.Nodes.Flush(needed)
	if err != nil {
		r.Nodes.RecordVote(req.Node(), vote.Failed)
	}
	if decided != nil {
		decided(r)
	}
	if completes && r.Complete != nil {
		r.Complete(r)
	}
}

// netTally returns the tally, in which an awaited release ignores the keys of mere contenders: a
// node that has not granted the lock has nothing to release. r.mu must be held.
func (r *Round) netTally() vote.Tally {
	t := r.tally
	if t.Rival == 0 || r.Granted == 0 || t.Rival >= vote.Majority(len(r.answers)) {
		return t
	}
	for i := range r.answers {
		if (r.missed &^ r.Granted).Has(i) && r.answers[i].Letter() == script.OtherOwner {
			t.Rival--
			t.Nobody++
		}
	}
	return t
}

// mayShowLoss reports whether a node has lost the key that it granted, and the pending answers
// decide whether a majority lacks the key. r.mu must be held.
func (r *Round) mayShowLoss() bool {
	missed, need := r.missed.Len(), vote.Majority(len(r.answers))
	return r.missed&r.Granted != 0 && missed < need && missed+r.tally.Pending >= need
}

// count adds an answer to the tally. r.mu must be held.
func (r *Round) count(reply script.Reply, err error, resent bool) {
	r.tally.Pending--
	switch {
	case err != nil:
		r.tally.Failed++
	case reply.Letter == script.OtherOwner:
		r.tally.Rival++
		if resent {
			r.tally.Twice++
		}
	case reply.Letter == script.Conflict:
		r.tally.Failed++ // neither a success nor another client's key
	case reply.Letter == script.NoKey:
		r.tally.Nobody++
	default:
		r.tally.Ours++
	}
}

// SkipNode cancels the release to node i if it has not been sent. The release was queued behind an
// acquire that the node has since refused.
func (r *Round) SkipNode(i int) {
	if req := &r.answers[i].request; r.Nodes.CancelQueued(req) {
		r.Receive(req, member.Answer{Reply: noKeyReply})
	}
}
