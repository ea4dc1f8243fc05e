package dataset

import (
	"math"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// A Quarantine is what a node's reply says about its quarantine. The zero value means that nothing
// is known.
//
// A quarantine lasts for the largest MaxTTL of all clients, but a node that loses its data loses
// that value too. Suppose that client A has a MaxTTL of 60 s, and that a node restarts empty at
// 03:00:00. Client B, with a MaxTTL of 10 s, admits the node, so the node votes from 03:00:10. The
// other nodes still report 60 s. So B checks each vote against the largest MaxTTL that any node has
// reported, and counts no vote from the restarted node before 03:01:00.
type Quarantine struct {
	left   time.Duration // when the node replied; 0 or less if the quarantine was over
	maxTTL time.Duration // the largest MaxTTL that the node knows
}

// exempt is the value of Quarantine.left for a node that has no quarantine, however large a MaxTTL
// becomes known. Either the node's guard is off, or an operator has admitted the node.
const exempt = math.MinInt64 / 2

// QuarantineOf returns what a reply to a vote request says about the node's quarantine.
func QuarantineOf(r script.Reply) Quarantine {
	left := time.Duration(exempt)
	if r.Since != 0 && r.VotesFrom != 0 {
		left = nodeQuarantineEnd(r.Since, r.VotesFrom, r.MaxTTL) - r.Time
	}
	return Quarantine{left: left, maxTTL: r.MaxTTL}
}

// After returns the quarantine as it is when this time has passed.
func (q Quarantine) After(elapsed time.Duration) Quarantine {
	return Quarantine{left: q.left - elapsed, maxTTL: q.maxTTL}
}

// Left returns how long a quarantine lasts by the largest known MaxTTL. The result is 0 or less if
// the quarantine is over.
func (c *Config) Left(q Quarantine) time.Duration { return q.left + c.maxTTLExcess(q.maxTTL) }

// CheckQuarantine returns an error if a node that reported q may not vote yet. The argument refused
// is true if the node itself has refused the vote.
func (c *Config) CheckQuarantine(q Quarantine, refused bool) error {
	if q.left == exempt {
		return nil
	}
	if left := c.Left(q); left > 0 || refused {
		return c.NewWaitError(left, fault.NewData)
	}
	return nil
}

// nodeQuarantineEnd returns when a quarantine ends as far as the node knows, by the node's clock.
// The arguments are the fields since, from and max of ql:node:
//
//   - since: when the dataset was first admitted
//   - from: the earliest time at which the dataset may vote
//   - maxTTL: the largest MaxTTL that the node knows
func nodeQuarantineEnd(since, from, maxTTL time.Duration) time.Duration {
	return max(from, since+maxTTL)
}

// quarantineEnd is like nodeQuarantineEnd, but allows for a larger MaxTTL that another node knows.
func (c *Config) quarantineEnd(since, from, maxTTL time.Duration) time.Duration {
	return nodeQuarantineEnd(since, from, maxTTL) + c.maxTTLExcess(maxTTL)
}

// maxTTLExcess returns by how much the largest known MaxTTL exceeds the given one.
func (c *Config) maxTTLExcess(maxTTL time.Duration) time.Duration {
	return max(0, c.LargestMaxTTL()-maxTTL)
}

// lastQuarantineEnd returns when the quarantine of the last admission ends, by the node's clock. It
// returns 0 if an operator has admitted the node.
func (s *State) lastQuarantineEnd() time.Duration {
	if s.from == 0 {
		return 0
	}
	return s.config.quarantineEnd(s.since, s.from, s.maxTTL)
}
