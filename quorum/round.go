package quorum

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A round is one message about a held lock to all nodes that may have its key. Nobody waits for it
// by a goroutine of its own: it calls back.
type round struct {
	engine   *Engine
	question *question
	decided  func(*round) // called once, when there is enough or all have answered
	complete func(*round) // called once, when all have answered

	notBefore time.Duration // see member.NewRequest

	mu      sync.Mutex // guards all below
	tally   Tally
	over    bool
	answers []roundAnswer
	room    [5]roundAnswer // for the answers of a few nodes
}

// A roundAnswer keeps a node's reply as text. It is parsed only when needed, because the letter
// usually says enough.
type roundAnswer struct {
	request member.Request
	said    string // empty: nothing yet, or err
	err     error
}

// letter returns the first letter of the reply, or 0 if there is none.
func (a *roundAnswer) letter() byte {
	if a.said == "" {
		return 0
	}
	return a.said[0]
}

// reply returns the parsed reply. It is empty if there is none, and may be empty for a node that
// was not asked; letter is right in both cases.
func (a *roundAnswer) reply(q *question) script.Reply {
	reply, _ := q.parse(a.said)
	return reply
}

// saidNobody is the reply that is assumed of a node that was not asked, because it has no key of
// ours.
var saidNobody = string(rune(script.Nobody))

// send asks the nodes in asked. The others are counted without asking: those in unknown as failed,
// because they may have the key, and the rest as nodes without a key.
func (p *round) send(command *Command, asked, unknown Set, timeout time.Duration) {
	n := len(p.engine.nodes)
	if n <= len(p.room) {
		p.answers = p.room[:n]
	} else {
		p.answers = make([]roundAnswer, n)
	}
	deadline := p.engine.group.Timestamp(time.Now().Add(timeout))
	for i := range n {
		switch {
		case asked.Has(i):
			p.tally.Pending++
			p.answers[i].request = member.NewRequest(p, i, command, p.notBefore, deadline)
		case unknown.Has(i):
			p.tally.Failed++
		default:
			p.tally.Nobody++
			p.answers[i].said = saidNobody
		}
	}
	// From the first submit on answers may arrive, so read nothing here that they change.
	for i := range n {
		if asked.Has(i) {
			p.engine.group.Submit(&p.answers[i].request)
		}
	}
	if asked == 0 {
		p.decided(p)
		if p.complete != nil {
			p.complete(p)
		}
	}
}

// ask sends the command and waits until the outcome is decided, at most for the timeout. If ctx
// ends or the engine is stopped before that, the error says so; later answers are still counted.
func (p *round) ask(
	ctx context.Context, command *Command, asked, unknown Set, timeout time.Duration,
) error {
	done := make(chan struct{})
	p.decided = func(*round) { close(done) }
	p.send(command, asked, unknown, timeout)
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-p.engine.stopped:
		return ErrStopped
	}
}

func (p *round) Receive(r *member.Request, got member.Answer) {
	if got.Late {
		p.engine.count.Late.Add(1)
		return
	}
	reply, err := script.Reply{}, got.Err
	if err == nil {
		reply, err = p.question.parse(got.Reply)
	}
	p.mu.Lock()
	a := &p.answers[r.Node()]
	if a.err = err; err == nil {
		a.said = got.Reply
	}
	p.count(reply, err, got.Resent)
	decides := !p.over && (p.tally.Pending == 0 || p.question.enough(p.tally, len(p.answers)))
	p.over = p.over || decides
	completes := p.tally.Pending == 0
	var needed []*member.Request
	if !p.over {
		needed = p.engine.group.Needed(func(i int) *member.Request {
			if a := &p.answers[i]; a.said == "" && a.err == nil {
				return &a.request
			}
			return nil
		})
	}
	p.mu.Unlock()
	p.engine.group.Flush(needed)
	if err != nil {
		p.engine.group.RecordVote(r.Node(), false)
	}
	if decides {
		p.decided(p)
	}
	if completes && p.complete != nil {
		p.complete(p)
	}
}

// count adds an answer to the tally. Called with p.mu held.
func (p *round) count(reply script.Reply, err error, twice bool) {
	p.tally.Pending--
	switch {
	case err != nil:
		p.tally.Failed++
	case reply.Letter == script.Rival:
		p.tally.Rival++
		if twice {
			p.tally.Twice++
		}
	case reply.Letter == script.Marked:
		p.tally.Failed++ // neither done, nor a rival's key
	case reply.Letter == script.Nobody:
		p.tally.Nobody++
	default:
		p.tally.Ours++
	}
}

// sum is the tally and the errors so far.
func (p *round) sum() (Tally, []NodeErr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	var errs []NodeErr
	for i := range p.answers {
		if err := p.answers[i].err; err != nil {
			errs = append(errs, NodeErr{Node: i, Err: err})
		}
	}
	return p.tally, errs
}

// marked is how many nodes refused because of another's mark.
func (p *round) marked() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.answers {
		if p.answers[i].letter() == script.Marked {
			n++
		}
	}
	return n
}

// voters are the nodes that said the key is ours.
func (p *round) voters() (voters Set) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.answers {
		if p.answers[i].letter() == script.Done {
			voters |= 1 << i
		}
	}
	return voters
}

// silent are the nodes that were asked and have said nothing.
func (p *round) silent() (silent Set) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.answers {
		if p.answers[i].letter() == 0 {
			silent |= 1 << i
		}
	}
	return silent
}

// rival is the owner token found on the most nodes, and how long it has until it has lost enough.
func (p *round) rival() (string, time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	votes, lefts := make([]Vote, len(p.answers)), make([]time.Duration, len(p.answers))
	free, silent := 0, 0
	for i := range p.answers {
		a := &p.answers[i]
		switch a.letter() {
		case 0:
			if a.err == nil {
				silent++
			}
		case script.Rival:
			reply := a.reply(p.question)
			votes[i], lefts[i] = Vote{Kind: Refused, Holder: reply.Holder}, reply.Left
		case script.Nobody:
			free++
		}
	}
	_, holder := vote.Strongest(votes)
	var rivals []time.Duration
	for i := range votes {
		if votes[i].Kind == Refused && votes[i].Holder == holder {
			rivals = append(rivals, lefts[i])
		}
	}
	return holder, vote.UntilFree(rivals, free, silent, Majority(len(votes)))
}

// A question is what all polls of one kind have in common: how an answer is read, and when there
// are enough answers, so that no later one can change the outcome.
type question struct {
	parse  func(string) (script.Reply, error)
	enough func(t Tally, nodes int) bool
}

// The questions of a held lock, of a tick, and of operators.
var (
	askExtend   = &question{script.ParseExtend, holdDecided}
	askBack     = &question{script.ParseExtend, never}
	askRaise    = &question{script.ParseRelease, doneDecided}
	askRelease  = &question{script.ParseRelease, freeDecided}
	askFree     = &question{script.ParseRelease, never}
	askInspect  = &question{script.ParseInspect, never}
	askWritable = &question{script.ParseRelease, never}
	askCommit   = &question{script.ParseCommit, doneDecided}
	askConfirm  = &question{script.ParseConfirm, doneDecided}
)

func never(Tally, int) bool { return false }

// holdDecided reports whether it is known if a lock is still held.
func holdDecided(t Tally, nodes int) bool { return DecideHold(t, Majority(nodes)) != HoldUnknown }

// doneDecided reports whether it is known if a majority has done what it was asked.
func doneDecided(t Tally, nodes int) bool {
	return t.Ours >= Majority(nodes) || t.Ours+t.Pending < Majority(nodes)
}

// freeDecided reports whether a majority is known not to have our key, or to have one rival's.
func freeDecided(t Tally, nodes int) bool {
	return t.Ours+t.Nobody >= Majority(nodes) || t.Rival >= Majority(nodes)
}
