package bid

import (
	"math"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/timing"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Terms are the facts about a bid that never change.
type Terms struct {
	Token    string // the owner token
	Proposed uint64 // the fencing token that the bid proposes to the nodes
	TTL      time.Duration
	Deadline time.Duration
	Waiter   bool          // the caller stands in the nodes' wait queues
	Blockers *BlockerWatch // nil unless nodes are joining
	Rider    Rider         // nil for a plain lock
}

// A World is what the client knows apart from one bid. No method blocks or has an effect.
type World interface {
	Limits() timing.Limits
	Joining() vote.Set
	// SlowerThan returns those of the nodes that are unlikely to answer within limit.
	SlowerThan(limit time.Duration, nodes vote.Set) vote.Set
	// IsFailing reports whether requests to a node fail without being sent.
	IsFailing(node int) bool
	// TimeoutErr describes the silence of a node.
	TimeoutErr(node int) error
	// Revocation returns the failure that replaces a node's grant, or false if the grant stands.
	Revocation(node int) (Answer, bool)
	// IsAbandoned reports whether an owner token is that of a failed bid of this client.
	IsAbandoned(token string) bool
}

// A Bid asks the nodes for a lock with one owner token. It is not safe for concurrent use.
type Bid struct {
	Terms
	world World
	keys  *Keys

	now       time.Duration // of the latest event
	start     time.Duration // of the first requests
	decidedAt time.Duration // of the first verdict

	hasNews bool // something has happened that Next has not counted yet
	sealed  bool // a majority has granted the lock, and no vote can be revoked
	ended   bool
	probing bool // the next step of a split vote only counts again, after a probe of failing nodes

	votes   []vote.Vote // by node; a vote stands until the node answers again
	ballots []ballot    // by node
	void    vote.Set    // see Answer.Void

	minority minorityWait
	split    splitVote
	doubt    *doubt        // nil unless Reconsider has asked again
	blockers *blockerState // nil until joining nodes meet a split vote
	early    *earlyNodes   // nil without a Rider

	storage struct { // backs the slices for up to five nodes, to save two allocations
		votes   [5]vote.Vote
		ballots [5]ballot
	}
}

// never is later than any time.
const never = time.Duration(math.MaxInt64)

// Init prepares a bid for n nodes. The bid records in keys where it may have set its key.
func (b *Bid) Init(n int, terms Terms, world World, keys *Keys) {
	*b = Bid{Terms: terms, world: world, keys: keys, start: never, decidedAt: never,
		minority: minorityWait{began: never, cutoffAt: never},
		split:    splitVote{stepAt: never, leadEnds: never, resendDelay: timing.FirstResendDelay}}
	if n <= len(b.storage.votes) {
		b.votes = b.storage.votes[:n]
		b.ballots = b.storage.ballots[:n]
	} else {
		b.votes = make([]vote.Vote, n)
		b.ballots = make([]ballot, n)
	}
	if b.Rider != nil {
		b.early = new(earlyNodes)
	}
}

// advance sets the bid's clock. Events of different goroutines can arrive out of order.
func (b *Bid) advance(now time.Duration) {
	b.now = max(b.now, now)
	if b.early != nil && b.early.advance(b.now) {
		b.hasNews = true
	}
}

func (b *Bid) quorum() int { return vote.Majority(len(b.votes)) }

func (b *Bid) all() vote.Set { return 1<<len(b.votes) - 1 }

// nodesThat returns the nodes whose vote is of this kind.
func (b *Bid) nodesThat(kind vote.VoteKind) (nodes vote.Set) {
	for i := range b.votes {
		if b.votes[i].Kind == kind {
			nodes |= 1 << i
		}
	}
	return nodes
}

// answered returns the nodes whose last answer was of one of these kinds.
func (b *Bid) answered(kinds ...Kind) (nodes vote.Set) {
	for i := range b.ballots {
		if slices.Contains(kinds, b.ballots[i].kind) {
			nodes |= 1 << i
		}
	}
	return nodes
}
