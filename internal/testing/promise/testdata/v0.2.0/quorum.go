package main

// What a program outside of the module could call in packages quorum and quorum/vote of 3c012aa,
// with the types that takes. An Engine cannot be made there, so it is left out.

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// Package quorum.

var _ func(addr string) string = quorum.AddrName
var _ = quorum.Anybody
var _ func(addr string) error = quorum.CheckAddr
var _ func(votes []quorum.Vote) quorum.Verdict = quorum.Decide
var _ func(
	reads []quorum.LateRead, ours func(owner string) bool,
) quorum.NextAttempt = quorum.DecideAttempt
var _ func(t quorum.Tally, quorum int) quorum.HoldVerdict = quorum.DecideHold
var _ func(
	reads []quorum.LateRead, ours func(owner string) bool,
) quorum.LateVerdict = quorum.DecideLate
var _ func(
	reads []quorum.Read, ours func(owner string) bool,
) (v quorum.TickVerdict, owner string, state string) = quorum.DecideTick
var _ func(addr string, timeout time.Duration) (*quorum.RedisNode, error) = quorum.Dial
var _ func(ttl time.Duration, factor float64) time.Duration = quorum.Drift
var _ error = quorum.ErrStopped
var _ vote.VoteKind = quorum.Failed
var _ = quorum.FailedBySilence[error]
var _ = *new(quorum.Fate)
var _ func(*quorum.Fate) string = (*quorum.Fate).String
var _ quorum.Fate = quorum.FateDone
var _ quorum.Fate = quorum.FateFailed
var _ quorum.Fate = quorum.FateLost
var _ quorum.Fate = quorum.FateMissed
var _ quorum.Fate = quorum.FateOpen
var _ quorum.Fate = quorum.FateRuns
var _ quorum.Fate = quorum.FateSkipped
var _ quorum.Fate = quorum.FateTaken
var _ quorum.Fate = quorum.FateUnknown
var _ vote.VoteKind = quorum.Granted
var _ vote.Verdict = quorum.Held
var _ vote.HoldVerdict = quorum.HoldGone
var _ vote.HoldVerdict = quorum.HoldKept
var _ vote.HoldVerdict = quorum.HoldUnknown
var _ = *new(quorum.HoldVerdict)
var _ func(token string) string = quorum.Identity
var _ = quorum.Inspection{
	Holder:   *new(string),
	Left:     *new(time.Duration),
	Register: *new(uint64),
	Err:      *new(error),
}
var _ quorum.LateVerdict = quorum.LateClosed
var _ quorum.LateVerdict = quorum.LateForgotten
var _ quorum.LateVerdict = quorum.LateLost
var _ quorum.LateVerdict = quorum.LateMissed
var _ = quorum.LateRead{
	Read:    *new(quorum.Read),
	Forgot:  *new(bool),
	Ended:   *new(bool),
	Lost:    *new(string),
	Attempt: *new(int),
	Again:   *new(string),
}
var _ quorum.LateVerdict = quorum.LateUndecided
var _ = *new(quorum.LateVerdict)
var _ vote.Standing = quorum.Leads
var _ func(n int) int = quorum.Majority
var _ = quorum.MaxBatch
var _ = quorum.MaxNodes
var _ = quorum.MostTicks
var _ func() = quorum.Mute
var _ func(identity string) string = quorum.NewToken
var _ = quorum.NextAttempt{Number: *new(int), Nodes: *new(quorum.Set), Taken: *new(bool)}
var _ func(err error) bool = quorum.NoAnswerInTime
var _ vote.Verdict = quorum.NoQuorum
var _ vote.VoteKind = quorum.Pending
var _ time.Duration = quorum.QueueLife
var _ = quorum.Read{
	Answered: *new(bool),
	Granted:  *new(bool),
	Knows:    *new(bool),
	Owner:    *new(string),
	State:    *new(string),
	Time:     *new(int64),
}
var _ = quorum.RedisNode{}
var _ func(*quorum.RedisNode) *redis.Client = (*quorum.RedisNode).Client
var _ func(*quorum.RedisNode) error = (*quorum.RedisNode).Close
var _ func(*quorum.RedisNode) error = (*quorum.RedisNode).Connecting
var _ func(*quorum.RedisNode) bool = (*quorum.RedisNode).Fresh
var _ func(*quorum.RedisNode) string = (*quorum.RedisNode).Name
var _ func(*quorum.RedisNode) string = (*quorum.RedisNode).String
var _ vote.VoteKind = quorum.Refused
var _ func(a string, b string) bool = quorum.SameAddr
var _ = *new(quorum.Set)
var _ func(*quorum.Set, int) bool = (*quorum.Set).Has
var _ func(*quorum.Set) int = (*quorum.Set).Len
var _ vote.Verdict = quorum.Split
var _ func(votes []quorum.Vote, token string) quorum.Standing = quorum.Stand
var _ = *new(quorum.Standing)
var _ func(
	seen []quorum.Inspection,
) (holder string, nodes int, left time.Duration) = quorum.Strongest
var _ = quorum.Tally{
	Ours:    *new(int),
	Nobody:  *new(int),
	Rival:   *new(int),
	Twice:   *new(int),
	Failed:  *new(int),
	Pending: *new(int),
}
var _ vote.TickVerdict = quorum.TickFree
var _ vote.TickVerdict = quorum.TickTaken
var _ vote.TickVerdict = quorum.TickUndecided
var _ = *new(quorum.TickVerdict)
var _ vote.Standing = quorum.Trails
var _ vote.Standing = quorum.Unclear
var _ vote.Verdict = quorum.Undecided
var _ func(ttl time.Duration, elapsed time.Duration, factor float64) time.Duration = quorum.Validity
var _ = *new(quorum.Verdict)
var _ func(*quorum.Verdict) string = (*quorum.Verdict).String
var _ = quorum.Vote{Kind: *new(vote.VoteKind), Holder: *new(string)}
var _ = *new(quorum.VoteKind)
var _ = quorum.WaitError{
	Left:    *new(time.Duration),
	Stepped: *new(bool),
	Larger:  *new(time.Duration),
	Own:     *new(time.Duration),
}
var _ func(*quorum.WaitError) string = (*quorum.WaitError).Error
var _ vote.Verdict = quorum.Won
var _ func(client *redis.Client, name string, timeout time.Duration) *quorum.RedisNode = quorum.Wrap

// Package quorum/vote.

var _ func(votes []vote.Vote) vote.Verdict = vote.Decide
var _ func(t vote.Tally, quorum int) vote.HoldVerdict = vote.DecideHold
var _ func(
	reads []vote.Read, ours func(owner string) bool,
) (verdict vote.TickVerdict, owner string, state string) = vote.DecideTick
var _ func(ttl time.Duration, factor float64) time.Duration = vote.Drift
var _ vote.VoteKind = vote.Failed
var _ vote.VoteKind = vote.Granted
var _ vote.Verdict = vote.Held
var _ vote.HoldVerdict = vote.HoldGone
var _ vote.HoldVerdict = vote.HoldKept
var _ vote.HoldVerdict = vote.HoldUnknown
var _ = *new(vote.HoldVerdict)
var _ func(token string) string = vote.Identity
var _ vote.Standing = vote.Leads
var _ func(n int) int = vote.Majority
var _ = vote.MaxNodes
var _ func(identity string) string = vote.NewToken
var _ vote.Verdict = vote.NoQuorum
var _ vote.VoteKind = vote.Pending
var _ = vote.Read{
	Answered: *new(bool),
	Granted:  *new(bool),
	Knows:    *new(bool),
	Owner:    *new(string),
	State:    *new(string),
	Time:     *new(int64),
}
var _ vote.VoteKind = vote.Refused
var _ = *new(vote.Set)
var _ func(*vote.Set, int) bool = (*vote.Set).Has
var _ func(*vote.Set) int = (*vote.Set).Len
var _ = vote.Sighting{
	Node:     *new(time.Duration),
	Sent:     *new(time.Duration),
	Received: *new(time.Duration),
	Own:      *new(time.Duration),
}
var _ = vote.Skew{Known: *new(bool), At: *new(time.Duration), Own: *new(time.Duration)}
var _ func(*vote.Skew) time.Duration = (*vote.Skew).Middle
var _ func(
	*vote.Skew, vote.Sighting, time.Duration, float64,
) (now vote.Skew, step time.Duration) = (*vote.Skew).Next
var _ func(factor float64) float64 = vote.SlewRate
var _ vote.Verdict = vote.Split
var _ func(votes []vote.Vote, token string) vote.Standing = vote.Stand
var _ = *new(vote.Standing)
var _ func(ttl time.Duration, factor float64) time.Duration = vote.StepLimit
var _ func(votes []vote.Vote) (nodes int, holder string) = vote.Strongest
var _ = vote.Tally{
	Ours:    *new(int),
	Nobody:  *new(int),
	Rival:   *new(int),
	Twice:   *new(int),
	Failed:  *new(int),
	Pending: *new(int),
}
var _ vote.TickVerdict = vote.TickFree
var _ vote.TickVerdict = vote.TickTaken
var _ vote.TickVerdict = vote.TickUndecided
var _ = *new(vote.TickVerdict)
var _ func(steps []time.Duration, step time.Duration, limit time.Duration) (n int) = vote.Together
var _ vote.Standing = vote.Trails
var _ vote.Standing = vote.Unclear
var _ vote.Verdict = vote.Undecided
var _ func(rivals []time.Duration, free int, silent int, quorum int) time.Duration = vote.UntilFree
var _ func(ttl time.Duration, elapsed time.Duration, factor float64) time.Duration = vote.Validity
var _ = *new(vote.Verdict)
var _ func(*vote.Verdict) string = (*vote.Verdict).String
var _ = vote.Vote{Kind: *new(vote.VoteKind), Holder: *new(string)}
var _ = *new(vote.VoteKind)
var _ vote.Verdict = vote.Won
