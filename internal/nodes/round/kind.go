package round

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/member"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A Kind defines how a round parses replies, and when it has enough of them that no later
// reply can change the outcome.
type Kind struct {
	Parse  func(string) (script.Reply, error)
	Enough func(t vote.Tally, nodes int) bool

	// OnSuccess, if not nil, sees each node's success first. If it returns an error, the node fails.
	OnSuccess func(node int, got Receipt) error

	// CheckVote, if not nil, makes the requests ask for votes. It sees each reply before OnSuccess.
	// If it returns an error, the node fails.
	CheckVote func(*member.Request, script.Reply) error
}

// Never is for rounds that are not decided early, and wait for all nodes.
func Never(vote.Tally, int) bool { return false }

// MajorityAnswered reports whether a majority has replied.
func MajorityAnswered(t vote.Tally, nodes int) bool {
	return nodes-t.Pending-t.Failed >= vote.Majority(nodes)
}

// MajorityDecided reports whether the tally shows if the command succeeded on a majority.
func MajorityDecided(t vote.Tally, nodes int) bool {
	return t.Ours >= vote.Majority(nodes) || t.Ours+t.Pending < vote.Majority(nodes)
}

// A Receipt says which process has executed a request, and when by its own clock.
type Receipt struct {
	Server redisinfo.ServerID
	Time   time.Duration
}
