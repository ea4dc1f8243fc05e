package quorum

import (
	"time"

	"github.com/quorumlock/quorumlock/quorum/vote"
)

// The types of package vote, which describes them.
type (
	Vote        = vote.Vote
	VoteKind    = vote.VoteKind
	Verdict     = vote.Verdict
	Standing    = vote.Standing
	Tally       = vote.Tally
	HoldVerdict = vote.HoldVerdict
	Read        = vote.Read
	TickVerdict = vote.TickVerdict
	Set         = vote.Set
)

// The constants of package vote.
const (
	Pending       = vote.Pending
	Granted       = vote.Granted
	Refused       = vote.Refused
	Failed        = vote.Failed
	Undecided     = vote.Undecided
	Won           = vote.Won
	Held          = vote.Held
	Split         = vote.Split
	NoQuorum      = vote.NoQuorum
	Unclear       = vote.Unclear
	Leads         = vote.Leads
	Trails        = vote.Trails
	HoldUnknown   = vote.HoldUnknown
	HoldKept      = vote.HoldKept
	HoldGone      = vote.HoldGone
	TickUndecided = vote.TickUndecided
	TickTaken     = vote.TickTaken
	TickFree      = vote.TickFree
	MaxNodes      = vote.MaxNodes
)

// Decide is [vote.Decide].
func Decide(votes []Vote) Verdict { return vote.Decide(votes) }

// Stand is [vote.Stand].
func Stand(votes []Vote, token string) Standing { return vote.Stand(votes, token) }

// DecideHold is [vote.DecideHold].
func DecideHold(t Tally, quorum int) HoldVerdict { return vote.DecideHold(t, quorum) }

// DecideTick is [vote.DecideTick].
func DecideTick(reads []Read, ours func(owner string) bool) (v TickVerdict, owner, state string) {
	return vote.DecideTick(reads, ours)
}

// Majority is [vote.Majority].
func Majority(n int) int { return vote.Majority(n) }

// Drift is [vote.Drift].
func Drift(ttl time.Duration, factor float64) time.Duration { return vote.Drift(ttl, factor) }

// Validity is [vote.Validity].
func Validity(ttl, elapsed time.Duration, factor float64) time.Duration {
	return vote.Validity(ttl, elapsed, factor)
}

// NewToken is [vote.NewToken].
func NewToken(identity string) string { return vote.NewToken(identity) }

// Identity is [vote.Identity].
func Identity(token string) string { return vote.Identity(token) }
