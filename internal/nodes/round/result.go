package round

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// An Answer keeps a node's reply as text. The reply is parsed only on demand, because its first
// letter is usually enough.
type Answer struct {
	Text string // empty if there is no reply yet, or Err is set
	Err  error
}

// A roundAnswer is an Answer together with its request.
type roundAnswer struct {
	request member.Request
	Answer
}

// Letter returns the first letter of the reply, or 0 if there is none.
func (a Answer) Letter() byte {
	if a.Text == "" {
		return 0
	}
	return a.Text[0]
}

// Answer returns what a node has answered so far.
func (r *Round) Answer(node int) Answer {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.answers[node].Answer
}

// Reply parses an answer. The result is empty if there is no reply, and may be empty for a node
// that was not asked; Letter is right in both cases.
func (r *Round) Reply(a Answer) script.Reply {
	reply, _ := r.Kind.Parse(a.Text)
	return reply
}

// Recheck turns each success that check refuses into a failure, and returns those nodes.
func (r *Round) Recheck(check func(script.Reply) error) (void vote.Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.answers {
		a := &r.answers[i]
		if a.Letter() != script.Done {
			continue
		}
		if a.Err = check(r.Reply(a.Answer)); a.Err != nil {
			a.Text = ""
			r.tally.Ours--
			r.tally.Failed++
			void |= 1 << i
		}
	}
	return void
}

// Result returns the tally and the errors so far.
func (r *Round) Result() (vote.Tally, []member.NodeErr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var errs []member.NodeErr
	for i := range r.answers {
		if err := r.answers[i].Err; err != nil {
			errs = append(errs, member.NodeErr{Node: i, Err: err})
		}
	}
	return r.netTally(), errs
}

// Replied returns the nodes whose reply begins with this letter.
func (r *Round) Replied(letter byte) (nodes vote.Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range r.answers {
		if r.answers[i].Letter() == letter {
			nodes |= 1 << i
		}
	}
	return nodes
}

// Unanswered returns the nodes that were asked and have not replied: they are silent or have
// failed.
func (r *Round) Unanswered() vote.Set { return r.Replied(0) }

// OtherHolder returns the other owner token that is on the most nodes, and the time until enough of
// its keys have expired.
func (r *Round) OtherHolder() (string, time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	votes, remaining := make([]vote.Vote, len(r.answers)), make([]time.Duration, len(r.answers))
	free, pending := 0, 0
	for i := range r.answers {
		a := &r.answers[i]
		switch a.Letter() {
		case 0: // no reply
			if a.Err == nil {
				pending++
			}
		case script.OtherOwner:
			reply := r.Reply(a.Answer)
			votes[i] = vote.Vote{Kind: vote.Refused, Holder: reply.Holder}
			remaining[i] = reply.Left
		case script.NoKey:
			free++
		}
	}
	_, holder := vote.Strongest(votes)
	var ttls []time.Duration
	for i := range votes {
		if votes[i].Kind == vote.Refused && votes[i].Holder == holder {
			ttls = append(ttls, remaining[i])
		}
	}
	return holder, vote.UntilFree(ttls, free, pending, vote.Majority(len(votes)))
}

// Missed returns the nodes that lacked our key when the first copy of a release arrived.
func (r *Round) Missed() vote.Set {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missed
}
