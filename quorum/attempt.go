package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// A Claim is what an attempt asks for.
type Claim struct {
	Name  string
	Token string // owner token, fresh for every attempt (protocol review, rule 1)
	TTL   time.Duration
	Until time.Time // monotonic: when the attempt ends at the latest, whatever is out then

	// Only for a tick: its instant in ms, and how long the job's marks live. The votes then say
	// what the nodes know of the tick. No node votes before its clock shows the instant.
	Tick int64
	Life time.Duration
	// Leave takes nothing from a node that has another's mark of the tick. The node refuses in the
	// name of the mark's owner. Set it at first, because mostly another replica has the tick. To
	// write over a dead replica's mark, claim without it.
	Leave bool

	// Only for a client that waits. A node that refuses it puts its Subscription into the queue.
	Subscription *Subscription
	// Gone was called first and has not come, as Subscription.Freed says; Anybody, if nobody was called. It
	// leaves the queue of each node that grants the lock to this client.
	Gone string
}

// An attempt is one try for a lock. It has one owner token and one start, from which the validity
// counts, and sends as many messages as the votes make necessary.
type attempt struct {
	engine   *Engine
	hold     *Hold
	until    time.Duration         // see member.Group.Timestamp
	buf      command.AcquireBuffer // what is asked
	proposed uint64
	started  clock.Reading
	wake     chan struct{} // something to decide on
	tick     *tickVotes    // nil: a lock is asked for

	// Guarded by hold.mu.
	over    bool
	won     bool // no vote is taken back any more
	votes   []Vote
	ballots []ballot
}

// An attemptOfFive has the memory for votes and ballots of up to five nodes, so that an attempt is
// one allocation.
type attemptOfFive struct {
	attempt
	votes   [5]Vote
	ballots [5]ballot
}

// Acquire makes one attempt at a lock. It returns as soon as the outcome is certain, and takes care
// of later answers in the background. It blocks until claim.Until or the end of ctx at the latest.
//
// If contenders split the votes, the one with the most nodes stays and asks the missing ones again.
// The others give their votes back and end with Split. So one of them wins, and nobody has to wait
// for a random time.
func (e *Engine) Acquire(ctx context.Context, claim Claim) Outcome {
	a := e.newAttempt(claim)
	deadline := a.deadline()
	a.hold.mu.Lock()
	for i := range a.ballots { // all before the first answer: needed looks at messages without one
		a.prepare(i, &a.ballots[i].request, deadline)
	}
	a.hold.mu.Unlock()
	for i := range a.ballots {
		e.group.Submit(&a.ballots[i].request)
	}
	verdict, err := a.await(ctx)
	if verdict == Won {
		return a.seal(ctx)
	}
	out := a.giveUp(verdict, err)
	if claim.Subscription != nil && verdict == Held {
		claim.Subscription.refused(out.Before)
	}
	return out
}

func (e *Engine) newAttempt(claim Claim) *attempt {
	now := e.settings.Clock.Now()
	n := len(e.nodes)
	room := &attemptOfFive{attempt: attempt{
		hold:   &Hold{engine: e, name: claim.Name, token: claim.Token, ttl: claim.TTL},
		engine: e, until: max(e.group.Timestamp(claim.Until), 0),
		started: now, proposed: e.proposals.next(now), wake: make(chan struct{}, 1),
	}}
	a := &room.attempt
	if n <= len(room.votes) {
		a.votes, a.ballots = room.votes[:n], room.ballots[:n]
	} else {
		a.votes, a.ballots = make([]Vote, n), make([]ballot, n)
	}
	e.commands.Acquire(&a.buf, claim.Name, &a.hold.token, claim.TTL, &a.proposed)
	if sub := claim.Subscription; sub != nil {
		e.commands.AsAwait(&a.buf, claim.Name, claim.TTL,
			command.Waiter{Channel: sub.channel, Since: sub.since, Gone: claim.Gone})
	}
	if claim.Tick != 0 {
		e.commands.AsClaim(&a.buf, claim.TTL, claim.Tick, claim.Life, claim.Leave)
		a.tick = &tickVotes{instant: claim.Tick, leave: claim.Leave, known: make([]Read, n)}
	}
	return a
}

// messageTimeout is how long one answer may take: NodeTimeout, or less for a lock with a short TTL.
func (e *Engine) messageTimeout(ttl time.Duration) time.Duration {
	return min(e.settings.NodeTimeout, max(ttl/4, time.Millisecond))
}

// deadline is when a message that is sent now has to be answered.
func (a *attempt) deadline() time.Duration {
	e := a.engine
	return min(e.group.Timestamp(time.Now())+e.messageTimeout(a.hold.ttl), a.until)
}

// ask sends the message to node i.
func (a *attempt) ask(i int, r *member.Request, deadline time.Duration) {
	a.hold.mu.Lock()
	a.prepare(i, r, deadline)
	a.hold.mu.Unlock()
	a.engine.group.Submit(r)
}

// prepare makes the message to node i. Called with a.hold.mu held.
func (a *attempt) prepare(i int, r *member.Request, deadline time.Duration) {
	*r = member.NewVoteRequest(a, i, &a.buf.Command, deadline)
	a.ballots[i].out, a.hold.attempt = r, a
	a.hold.ask(1 << i)
}

// Receive takes in a node's answer, and wakes await if there is something to decide.
func (a *attempt) Receive(r *member.Request, got member.Answer) {
	if got.Late {
		// At the deadline the node was counted as giving no vote. If it has set the key all the
		// same, that is freed, or belongs to the lock if that was won.
		a.engine.count.Late.Add(1)
		return
	}
	reply, record, err := a.read(r, &got)
	a.hold.mu.Lock()
	givenBack := a.hold.givenBack
	vote := a.ballots[r.Node()].take(a.hold, 1<<r.Node(), reply, err, got)
	if a.won && a.over && a.tick == nil {
		// Whatever it said, the node stays one of the lock's. So the first extend does not count it
		// against the lock but plants it, and a release learns of a rival there.
		a.hold.touched |= 1 << r.Node()
	}
	if a.tick != nil {
		a.tick.known[r.Node()] = a.readOf(reply, record, vote, got)
	}
	a.votes[r.Node()] = vote
	void := a.revoke()
	if got.Void {
		void |= 1 << r.Node()
	}
	a.hold.barred |= void
	var needed []*member.Request
	switch {
	case a.over:
		a.engine.count.Late.Add(1)
	case Decide(a.votes) != Undecided:
		a.rouse()
	default:
		needed = a.engine.group.Needed(func(i int) *member.Request { return a.ballots[i].out })
	}
	touched := a.hold.touched
	a.hold.mu.Unlock()
	if givenBack != nil && !touched.Has(r.Node()) {
		givenBack.spare(r.Node())
	}
	a.engine.group.Flush(needed)
	a.engine.group.RecordVote(r.Node(), vote.Kind != Failed)
	if void != 0 {
		a.hold.takeBack(void, false)
	}
}

// revoke takes back votes that have become void, because another node has told of a larger MaxTTL
// since they were counted (protocol review, P6). A lock that was won stays won. Called with a.hold.mu
// held.
func (a *attempt) revoke() (void Set) {
	if a.over || a.won {
		return 0
	}
	for i := range a.votes {
		b := &a.ballots[i]
		if a.votes[i].Kind != Granted {
			continue
		}
		if err := a.engine.group.RecheckVote(b.granted); err != nil {
			a.votes[i], b.err = Vote{Kind: Failed}, err
			a.hold.voters &^= 1 << i
			a.hold.unanswered |= 1 << i
			if a.tick != nil {
				a.tick.known[i].Granted = false
			}
			void |= 1 << i
		}
	}
	return void
}

// read returns what a node said, or why that is no vote. If it has set the key all the same, the answer
// becomes void.
func (a *attempt) read(r *member.Request, got *member.Answer) (script.Reply, script.Record, error) {
	reply, record, err := script.Reply{}, script.Record{}, got.Err
	if err == nil {
		if reply, record, err = a.parse(got.Reply); err == nil {
			err = a.engine.group.CheckVote(r, reply, a.started.Mono)
		}
		got.Void = err != nil && (reply.Letter == script.Done || reply.Letter == script.Ours)
	}
	return reply, record, err
}

// parse reads a reply to the attempt's message.
func (a *attempt) parse(text string) (script.Reply, script.Record, error) {
	if a.tick != nil {
		return script.ParseClaim(text)
	}
	if a.buf.Script == script.Await {
		reply, err := script.ParseAwait(text)
		return reply, script.Record{}, err
	}
	reply, err := script.ParseAcquire(text)
	return reply, script.Record{}, err
}

// giveUp ends the attempt and frees what it may have taken.
func (a *attempt) giveUp(verdict Verdict, err error) Outcome {
	a.hold.mu.Lock()
	a.over = true
	out := a.outcome(verdict, err)
	a.withdraw()
	a.hold.mu.Unlock()
	a.hold.giveBack(0)
	return out
}

// withdraw takes back the requests that have not left yet. Called with a.hold.mu held.
func (a *attempt) withdraw() {
	for i := range a.ballots {
		if b := &a.ballots[i]; b.out != nil && a.engine.group.Withdraw(b.out) {
			b.out = nil
			a.hold.answered(1 << i)
			a.hold.leftNoKey(1 << i)
		}
	}
}
