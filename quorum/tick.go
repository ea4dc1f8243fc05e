package quorum

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/internal/command"
	"github.com/quorumlock/quorumlock/quorum/internal/member"
)

// tickVotes are what an attempt at a claim knows of its tick.
type tickVotes struct {
	instant int64 // ms
	leave   bool  // see Claim.Leave
	known   []Read
}

// leaves reports whether a split claim should end as it is: a node refused it because of a mark,
// and would do so again.
func (a *attempt) leaves() bool {
	if a.tick == nil || !a.tick.leave {
		return false
	}
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	return slices.ContainsFunc(a.tick.known, func(r Read) bool { return r.Owner != "" })
}

// readOf is what a node's answer to a claim says of the tick.
func (a *attempt) readOf(reply script.Reply, record script.Record, vote Vote, got member.Answer) Read {
	if got.Err != nil || reply.Letter == 0 {
		return Read{}
	}
	sinceMs := reply.Since.Milliseconds()
	return Read{
		Answered: true,
		Granted:  vote.Kind == Granted,
		// Since 0: the guard is off, and no rule of memory applies.
		Knows: (reply.Since == 0 || sinceMs < a.tick.instant) && record.Low < a.tick.instant,
		Owner: record.Mark.Owner,
		State: record.Mark.State,
		Time:  reply.Time.Milliseconds(),
	}
}

// needsAll reports whether a won claim should wait for the other nodes: it saw somebody's mark, and
// what they know may settle whose tick it is.
func (a *attempt) needsAll() bool {
	marks, pending := a.marks()
	return marks > 0 && pending > 0
}

// lacksMarks reports whether a lost claim should wait for the other nodes: it saw marks, and only with
// theirs can these be a majority. That is cheaper than to ask all nodes again.
func (a *attempt) lacksMarks() bool {
	marks, pending := a.marks()
	return marks > 0 && marks < a.engine.Quorum() && marks+pending >= a.engine.Quorum()
}

// marks counts the nodes that have told of a mark of the tick, and those that have yet to answer. For a
// lock both are 0.
func (a *attempt) marks() (marks, pending int) {
	if a.tick == nil {
		return 0, 0
	}
	a.hold.mu.Lock()
	defer a.hold.mu.Unlock()
	for i, known := range a.tick.known {
		if known.Owner != "" {
			marks++
		} else if a.votes[i].Kind == Pending {
			pending++
		}
	}
	return marks, pending
}

// reads are what all nodes know of the tick, and how long until enough of their clocks show its
// instant, where that is what a majority is missing. Called with a.hold.mu held.
func (a *attempt) reads() (reads []Read, early time.Duration) {
	reads = slices.Clone(a.tick.known)
	missing := Majority(len(a.ballots))
	var waits []time.Duration
	for i := range a.ballots {
		b := &a.ballots[i]
		switch {
		case b.err == errEarly:
			left := time.Duration(a.tick.instant-a.tick.known[i].Time) * time.Millisecond
			waits = append(waits, max(left, time.Millisecond))
		case b.err == nil:
			missing--
		}
	}
	if missing <= 0 || missing > len(waits) {
		return reads, 0
	}
	slices.Sort(waits)
	return reads, waits[missing-1]
}

// A Commit is what is put on record of a tick.
type Commit struct {
	Name    string // of the claim lock
	Token   string // owner token of the claim
	Tick    int64  // ms
	Fencing uint64 // of the claim
	State   string // see commit.lua
	Grace   time.Duration
	Life    time.Duration // of the job's marks
	From    int64         // ms: everything after it without a mark counts as passed over

	Started clock.Reading // of the claim: its validity counts from here
	TTL     time.Duration // of the claim
}

// CommitTick puts a tick on record on the nodes where the claim lock is still ours. If a majority
// of all nodes has it, committed is true and the tick may be run. Otherwise it must not be run,
// even if the answers were only lost; the caller then remembers the owner token of the claim as one
// that did not start the tick. It blocks until this is decided, at most NodeTimeout, or until ctx
// ends.
//
// Answers count only while the claim is valid. After that a rival may have claimed the tick, read
// the nodes and marked them (model "tick/late grants").
func (e *Engine) CommitTick(ctx context.Context, c Commit, voters Set) (committed bool, errs []NodeErr, err error) {
	p := &round{engine: e, question: askCommit}
	commit := e.commands.Commit(c.Name, c.Token, c.Fencing, command.CommitParams{
		Tick: c.Tick, From: c.From, State: c.State, Grace: c.Grace, Retention: c.Life})
	if err := p.ask(ctx, commit, voters, 0, e.settings.NodeTimeout); err != nil {
		return false, nil, err
	}
	tally, errs := p.sum()
	valid := e.Validity(c.TTL, c.Started) > 0
	return tally.Ours >= e.Quorum() && valid, errs, nil
}

// A Confirmation is what the nodes said of a lease at a tick.
type Confirmation struct {
	Verdict HoldVerdict
	TooNear bool // the last leader's mark is so recent that it may have fired this tick
	Tally   Tally
	Errs    []NodeErr

	Holder    string
	Remaining time.Duration
	Err       error // the context's error, if that ended it
}

// ConfirmLease asks the nodes whether a lease is still held, and moves the leader's mark to this
// reading of the clock, in ms. It blocks until that is decided, at most NodeTimeout, or until ctx
// ends.
func (e *Engine) ConfirmLease(
	ctx context.Context, h *Hold, reading int64, guard time.Duration,
) Confirmation {
	p := &round{engine: e, question: askConfirm}
	message := e.commands.Confirm(h.name, h.token, reading, guard)
	var c Confirmation
	if c.Err = p.ask(ctx, message, h.Voters(), h.Touched(), e.messageTimeout(h.ttl)); c.Err != nil {
		return c
	}
	c.Tally, c.Errs = p.sum()
	c.Verdict = DecideHold(c.Tally, e.Quorum())
	c.TooNear = p.marked() > 0
	if c.Verdict != HoldKept {
		c.Holder, c.Remaining = p.rival()
	}
	return c
}
