package guard

import (
	"fmt"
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
func (e *env) quarantineEnd(since, from, maxTTL time.Duration) time.Duration {
	return nodeQuarantineEnd(since, from, maxTTL) + e.maxTTLExcess(maxTTL)
}

// maxTTLExcess returns by how much the largest known MaxTTL exceeds the given one.
func (e *env) maxTTLExcess(maxTTL time.Duration) time.Duration {
	return max(0, e.commands.LargestMaxTTL()-maxTTL)
}

// CheckVote returns a *WaitError if the reply to a vote request shows that the node is in
// quarantine. There are two cases:
//
//   - The node has refused the vote. CheckVote then also suspends requests for the key briefly.
//   - The node has voted, but too early for a larger MaxTTL that this client knows; see Quarantine.
//
// The argument sentAt is the start of the round, by the local monotonic clock.
func (g *Guard) CheckVote(key string, reply script.Reply, sentAt time.Duration) (err error) {
	refused := reply.Letter == script.Quarantined
	if reply.Since != 0 {
		g.commands.ObserveMaxTTL(reply.MaxTTL)
		err = g.quarantineErr(QuarantineOf(reply), refused)
	}
	if refused {
		g.backoff.addQuarantined(key, QuarantineOf(reply), sentAt)
	}
	if err != nil {
		g.forgetOldCause(reply)
	}
	return g.withCause(err)
}

// RecheckVote returns a *WaitError if a vote no longer counts, because a larger MaxTTL has become
// known since CheckVote.
//
// In a client's first round, a restarted node can answer before the nodes that know the larger
// MaxTTL. CheckVote then accepts a vote that comes too early.
func (g *Group) RecheckVote(q Quarantine) error {
	const refused = false // the node has voted
	return g.quarantineErr(q, refused)
}

// quarantineErr returns an error if a node that reported q may not vote yet. The argument refused
// is true if the node itself has refused the vote.
func (e *env) quarantineErr(q Quarantine, refused bool) error {
	if q.left == exempt {
		return nil
	}
	left := q.left + e.maxTTLExcess(q.maxTTL)
	if left > 0 || refused {
		return e.newWaitError(left)
	}
	return nil
}

// A WaitError says that a node does not vote yet, because it is in quarantine after a loss of data,
// a failover or a clock step.
type WaitError struct {
	Left    time.Duration // until the node votes, by its clock, from the time of its reply
	Stepped bool          // the node's clock was stepped; otherwise it has a new dataset

	// If another client's larger MaxTTL lengthens the quarantine, the field Larger holds that
	// MaxTTL. The field Own then holds this client's MaxTTL, or 0 for a read-only client.
	Larger, Own time.Duration

	Cause fault.QuarantineCause // unless Stepped is set

	byRunID bool // the node has no master_replid
}

const (
	// longWait is the remaining quarantine above which a WaitError points to the manual.
	longWait = 2 * time.Minute
	// seeManual follows the reason of a long quarantine, which a smaller MaxTTL does not shorten.
	seeManual = "See docs/redis.md#ending-a-quarantine"
)

// newWaitError returns the error of a node that has a new dataset.
func (e *env) newWaitError(left time.Duration) *WaitError {
	w := &WaitError{Left: max(left, 0)}
	if largest := e.commands.LargestMaxTTL(); largest > e.settings.MaxTTL {
		w.Larger = largest
		if !e.settings.ReadOnly {
			w.Own = e.settings.MaxTTL
		}
	}
	return w
}

// Is makes the error match fault.Waiting.
func (*WaitError) Is(target error) bool { return target == fault.Waiting }

func (e *WaitError) Error() string {
	text := fmt.Sprintf("not ready for another %v: %s", e.Left.Round(time.Millisecond), e.reason())
	if e.byRunID {
		text += " (judged by run_id, because INFO has no master_replid)"
	}
	return text
}

func (e *WaitError) reason() string {
	cause := e.Cause.String()
	switch {
	case e.Stepped:
		return "its clock was stepped"
	case e.Larger == 0 && e.Left > longWait:
		return cause + ", with a long MaxTTL; use WithMaxHold for long locks. " + seeManual
	case e.Larger == 0:
		return cause
	case e.Own == 0: // a read-only client has no MaxTTL that could differ
		return fmt.Sprintf("%s (the quarantine lasts for the clients' largest MaxTTL, %v, and"+
			" Redis replicas can add %v)", cause, e.Larger, promotionDelay)
	}
	return fmt.Sprintf("%s, and a client has or had MaxTTL %v (yours: %v). Use the same MaxTTL"+
		" everywhere. %s", cause, e.Larger, e.Own, seeManual)
}
