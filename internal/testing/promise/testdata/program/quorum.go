package main

import (
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/quorum"
)

// What programs can use of package quorum, which is public for readers of the algorithm: its
// decisions, addresses, and nodes without an engine.
var (
	_ func([]quorum.Vote) quorum.Verdict                                          = quorum.Decide
	_ func([]quorum.Vote, string) quorum.Standing                                 = quorum.Stand
	_ func(quorum.Tally, int) quorum.HoldVerdict                                  = quorum.DecideHold
	_ func([]quorum.Read, func(string) bool) (quorum.TickVerdict, string, string) = quorum.DecideTick

	_ func(int) int                                             = quorum.Majority
	_ func(time.Duration, float64) time.Duration                = quorum.Drift
	_ func(time.Duration, time.Duration, float64) time.Duration = quorum.Validity

	_ func(string) string       = quorum.NewToken
	_ func(string) string       = quorum.Identity
	_ func(string) string       = quorum.AddrName
	_ func(string) error        = quorum.CheckAddr
	_ func(string, string) bool = quorum.SameAddr

	_    func(string, time.Duration) (*quorum.RedisNode, error)       = quorum.Dial
	_    func(*redis.Client, string, time.Duration) *quorum.RedisNode = quorum.Wrap
	_    func(*quorum.RedisNode) *redis.Client                        = (*quorum.RedisNode).Client
	_    func(*quorum.RedisNode) error                                = (*quorum.RedisNode).Close
	_, _ func(*quorum.RedisNode) string                               = (*quorum.RedisNode).Name, (*quorum.RedisNode).String
	_    func(quorum.Verdict) string                                  = quorum.Verdict.String
	_    func(quorum.Set) int                                         = quorum.Set.Len
	_    func(quorum.Set, int) bool                                   = quorum.Set.Has
)

var (
	_ = []quorum.VoteKind{quorum.Pending, quorum.Granted, quorum.Refused, quorum.Failed}
	_ = []quorum.Verdict{quorum.Undecided, quorum.Won, quorum.Held, quorum.Split, quorum.NoQuorum}
	_ = []quorum.Standing{quorum.Unclear, quorum.Leads, quorum.Trails}
	_ = []quorum.HoldVerdict{quorum.HoldUnknown, quorum.HoldKept, quorum.HoldGone}
	_ = []quorum.TickVerdict{quorum.TickUndecided, quorum.TickFree, quorum.TickTaken}

	_ = quorum.Facts{Safe: true, Lag: quorum.QueueLife}
	_ = quorum.Vote{Kind: quorum.Refused, Holder: ""}
	_ = quorum.Read{Answered: true, Granted: true, Knows: true, Owner: "", State: "", Time: int64(1)}
	_ = quorum.Tally{Ours: 1, Nobody: 1, Rival: 1, Twice: 1, Failed: 1, Pending: 1}
)
