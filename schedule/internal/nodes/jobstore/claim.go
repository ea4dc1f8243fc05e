package jobstore

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobcommand"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/bid"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Claim describes the claim lock of a tick. Its first fields are those of a quorum.Claim.
type Claim struct {
	Name     string
	Token    string
	TTL      time.Duration
	Deadline time.Time

	// The tick's scheduled time in ms, and how long the nodes keep the job's tick records. A node
	// votes only once its clock has reached the scheduled time. Otherwise it could take the commit
	// of 03:00 at 02:59:58, restart empty at 02:59:59, and seem to have lost nothing.
	Tick      int64
	Retention time.Duration
	// YieldToRecord makes a node refuse the claim if it has another replica's record of the tick.
	// The refusal names the owner of that record. Set it on the first try, because usually another
	// replica has the tick. To overwrite the record of a dead replica, claim without it.
	//
	// The winner cannot keep its claim lock to refuse the others, because that would also refuse
	// the next tick.
	YieldToRecord bool
}

// An Outcome is that of the bid for a claim lock, with what the votes show of the tick.
type Outcome struct {
	quorum.Outcome

	Reads []vote.Read     // each node's record of the tick
	Early time.Duration   // until it is due by the clocks of enough nodes
	Pause jobscript.Pause // the job's newest pause on the nodes that answered
	// PeriodLead is how much earlier, in ms, a tick was due with another offset that a node knows.
	PeriodLead int64
}

// Failure returns what the nodes have answered to a failed claim.
func (out Outcome) Failure() quorum.Failure {
	f := out.Outcome.Failure()
	if f.Err == nil && f.Detail == "" && out.Early > 0 {
		f.Detail = "the tick is not due yet"
	}
	return f
}

// Claim makes one bid for the claim lock of a tick. It blocks like quorum.Engine.Acquire.
func (s *Store) Claim(ctx context.Context, c Claim) Outcome {
	t := &tickRider{claim: c, nodes: s.nodes, commands: s.commands,
		known: make([]vote.Read, s.nodes.Len())}
	out := s.engine.Acquire(ctx, quorum.Claim{Name: c.Name, Token: c.Token, TTL: c.TTL,
		Deadline: c.Deadline, Rider: t})
	if t.out.Reads == nil { // the client's list of nodes is refused
		t.out.Reads = make([]vote.Read, s.nodes.Len())
	}
	t.out.Outcome = out
	return t.out
}

// A tickRider is the quorum.Rider that reads each node's record of a tick.
type tickRider struct {
	claim      Claim
	nodes      *member.Group
	commands   *jobcommand.Builder
	known      []vote.Read
	pause      jobscript.Pause // the newest in any reply
	periodLead int64           // the largest in any reply
	out        Outcome         // later replies do not change it
}

func (t *tickRider) Prepare(buf *command.AcquireBuffer) {
	c := t.claim
	t.commands.AsClaim(buf, c.TTL, c.Tick, c.Retention, c.YieldToRecord)
}

// A claimReply is a node's whole reply to a claim.
type claimReply struct {
	reply script.Reply
	info  jobscript.ClaimInfo
}

func (*tickRider) Parse(text string) (script.Reply, any, error) {
	reply, info, err := jobscript.ParseClaim(text)
	return reply, claimReply{reply, info}, err
}

// Note notes what an answer shows of the tick. The bid has already counted the answer, which can
// have revoked the votes of other nodes.
func (t *tickRider) Note(p bid.Poll, node int, answer any, failed bool) time.Duration {
	got, _ := answer.(claimReply)
	reply, info := got.reply, got.info
	t.known[node] = vote.Read{}
	if !failed && reply.Letter != 0 {
		t.known[node] = t.readOf(reply, info)
	}
	for i := range t.known {
		t.known[i].Granted = p.Votes[i].Kind == vote.Granted
	}
	t.pause = t.pause.Newer(info.Pause)
	t.periodLead = max(t.periodLead, info.PeriodLead)
	return t.dueIn(p, node)
}

// Advise lets the bid go on in spite of its verdict while the other nodes' records matter.
func (t *tickRider) Advise(p bid.Poll) bid.Advice {
	records, pending := t.countRecords(p)
	switch need := t.nodes.Quorum(); vote.Decide(p.Votes) {
	case vote.Won:
		// The claim has seen a tick record, or a node without data for the tick. The remaining
		// answers may settle whose tick it is.
		minority := t.needsMinority(pending)
		inDoubt := records > 0 || t.isPrunedSomewhere() || minority
		return bid.Advice{AwaitMinority: minority,
			AwaitMore: pending > 0 && inDoubt && !t.isTickSettled()}
	case vote.Held:
		// The records can reach a majority only with the remaining nodes. Waiting is cheaper than
		// another round.
		return bid.Advice{AwaitMore: records > 0 && records < need && records+pending >= need}
	}
	// A node that has refused the claim because of a tick record would refuse again.
	return bid.Advice{EndSplit: t.claim.YieldToRecord && records > 0}
}

func (t *tickRider) End(p bid.Poll) {
	t.out = Outcome{Reads: slices.Clone(t.known), Early: t.early(p), Pause: t.pause,
		PeriodLead: t.periodLead}
}

// dueIn returns how long a node that was asked too early needs at most to reach the tick.
func (t *tickRider) dueIn(p bid.Poll, node int) time.Duration {
	if p.Due.Has(node) {
		return time.Millisecond
	}
	return time.Duration(max(t.claim.Tick-t.known[node].Time, 1)) * time.Millisecond
}

// readOf extracts the node's record of the tick from its answer to a claim.
func (t *tickRider) readOf(reply script.Reply, info jobscript.ClaimInfo) vote.Read {
	sinceMs := max(reply.Since.Milliseconds(), info.GoneUpTo)
	return vote.Read{
		Answered: true,
		// Since is 0 if the restart guard is off. The age of the dataset is then ignored.
		Knows: (sinceMs == 0 || sinceMs < t.claim.Tick) && info.PrunedUpTo < t.claim.Tick,
		Owner: info.Record.Owner,
		State: info.Record.State,
		Time:  reply.Time.Milliseconds(),

		Fencing: info.Record.Fencing, Since: sinceMs, PrunedUpTo: info.PrunedUpTo,
	}
}

// needsMinority reports whether only the pending nodes can show that the tick is free, because a
// node that has voted has restarted since the tick. Another claim would end at the same fast nodes.
// A tick with a checkpoint needs no such proof.
func (t *tickRider) needsMinority(pending int) bool {
	unread := 0
	for _, r := range t.known {
		if !r.Granted || !r.Knows || r.Since >= t.claim.Tick-t.periodLead {
			unread++
		}
	}
	need := t.nodes.Quorum()
	return unread >= need && unread-pending < need && !ledger.HasCheckpoint(t.claim.Token)
}

// isTickSettled reports whether a majority has granted the claim, has its data for the tick, and
// shows the same record. That does not settle a rerun, which replaces the record only on the nodes
// that have answered.
func (t *tickRider) isTickSettled() bool {
	read := slices.Clone(t.known)
	for i := range read {
		read[i].Answered = read[i].Granted && read[i].Knows
	}
	verdict, _, _ := vote.DecideTick(read, func(string) bool { return false })
	return verdict == vote.TickTaken && !ledger.IsRerun(t.claim.Token)
}

// isPrunedSomewhere reports whether a node has answered that it has pruned the claim's tick.
func (t *tickRider) isPrunedSomewhere() bool {
	return slices.ContainsFunc(t.known, func(r vote.Read) bool {
		return r.Answered && r.PrunedUpTo >= t.claim.Tick
	})
}

// countRecords counts the nodes that reported a record of the tick, and the nodes that have not
// answered yet.
func (t *tickRider) countRecords(p bid.Poll) (records, pending int) {
	for i, known := range t.known {
		if known.Owner != "" {
			records++
		} else if p.Votes[i].Kind == vote.Pending {
			pending++
		}
	}
	return records, pending
}

// early returns the time until the tick is due on enough nodes, if the claim lacks a majority only
// because it is not yet due on some.
func (t *tickRider) early(p bid.Poll) time.Duration {
	missing := t.nodes.Quorum() - (len(p.Votes) - p.Failed.Len())
	var waits []time.Duration
	for i := range p.Votes {
		if p.Early.Has(i) {
			waits = append(waits, t.dueIn(p, i))
		}
	}
	if missing <= 0 || missing > len(waits) {
		return 0
	}
	slices.Sort(waits)
	return waits[missing-1]
}
