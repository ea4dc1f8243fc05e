package dataset

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

const (
	// unsettledInterval is the longest time between two checks of an address that may be about to
	// move to a promoted server. That server waits for promotionDelay in addition to MaxTTL before
	// it votes. The interval must be shorter than promotionDelay, so that every lock from the old
	// primary has ended by then; see addressWatch.
	unsettledInterval = replicaGrace
	// settledInterval is the longest time between two checks of a settled address. An address is
	// settled once settlingTime has passed without a missing server or a new primary.
	//
	// Even a settled address needs checks. Suppose that a Redis replica is promoted, and that a new
	// Redis replica takes its place before the next health check. No server ever appears to be
	// missing, so only a check of the address shows the failover.
	settledInterval = time.Minute
	settlingTime    = 2 * time.Minute
)

// An addressWatch decides when to check a node's address, and remembers the old primary after the
// address has moved to another primary.
//
// Counting servers, as a replicaSet does, cannot always stop an old primary. Suppose that B and C
// replicate from A, and D replicates from C. Once C is promoted, A and B are two of three servers,
// and so are C and D. Both primaries have a majority, and only the address shows which of them is
// the node. So a client regularly makes a new connection to the address. If that connection reaches
// another primary, the client ignores the primary that it has used so far.
//
// Suppose that C is promoted and the address moves at 03:00:00. Each client checks the address
// within 10 s, and so ignores A from 03:00:10 at the latest. With a MaxTTL of 10 s, the locks from
// A end by 03:00:20. C is in quarantine for MaxTTL plus the promotionDelay of 13 s, until 03:00:23.
type addressWatch struct {
	hadReplicas bool          // stays set, because a primary that restarts empty counts no servers
	primaryID   string        // the last primary that a handshake reached, even if it was refused
	leftID      string        // the primary that the address has left; "" if there is none
	unsettledAt clock.Reading // when a server was last missing, or a new primary was first seen
	checkedAt   clock.Reading // when the last check began
}

// observeNewPrimary records that a handshake has reached a primary for the first time, or has
// reached a different primary than before.
//
// The address is then checked often, even if no server is missing, because the address may be about
// to move away from this server. For example, the server may be an old primary that was demoted,
// and then detached from the new primary. Or the client may have started during a failover, and
// have reached the old primary.
func (w *addressWatch) observeNewPrimary(id string, at clock.Reading) {
	w.primaryID = id
	w.unsettledAt = at
}

// hasLeft reports whether the address has left the primary with this ID.
func (w *addressWatch) hasLeft(id string) bool { return id != "" && id == w.leftID }

// isDue reports whether the address must be checked now, because the next health check would be too
// late. untilNext is the time until that health check.
//
// Suppose that the address may be about to move, so checks must be at most 10 s apart. The last
// check was at 03:00:00, and health checks run at 03:00:04 and 03:00:14. isDue returns true at
// 03:00:04, because waiting until 03:00:14 would leave a gap of 14 s. After such a gap, the client
// could still hold a lock from the old primary when the new primary starts to vote.
func (w *addressWatch) isDue(now clock.Reading, untilNext time.Duration) bool {
	interval := settledInterval
	if !w.unsettledAt.IsZero() && now.Since(w.unsettledAt) < settlingTime {
		interval = unsettledInterval
	}
	return w.checkedAt.IsZero() || now.Since(w.checkedAt)+untilNext > interval
}

// ObservePrimary records which primary a handshake has reached. It returns a refusal if an earlier
// check has found that the address leads to another primary.
func (s *State) ObservePrimary(now clock.Reading, id string) Judgment {
	if id != s.address.primaryID {
		s.changedAt = now
		s.address.observeNewPrimary(id, now)
	}
	return s.checkLeft(id)
}

// checkLeft refuses a reply from the primary with this ID if the address has left that primary.
func (s *State) checkLeft(id string) Judgment {
	if !s.address.hasLeft(id) {
		return Judgment{}
	}
	return Judgment{Refusal: errAddressLeft, Disconnect: id}
}

// PlanChecks returns the periodic work that is due: a check of the address, and a handshake. There
// is none if the node never had a Redis replica, or has no plain address. The next call must follow
// within untilNext, which is at most 10 s.
func (s *State) PlanChecks(now clock.Reading, untilNext time.Duration) (address, handshake bool) {
	if s.off || s.config.TrustReplicas || !s.world.HasPlainAddress() {
		return false, false
	}
	hasMajority := s.replicas.servers > 1 && s.refusal == nil && !s.lacksMajority()
	// The admission of the handshake records in ql:node that the primary still has its majority.
	// recount.lua can end a later stop only if that entry is at most 30 s old when the script first
	// runs.
	//
	// The health check usually runs such an admission, but not during a backoff. Suppose that
	// callers keep the backoff running during a quarantine from 03:00 to 03:01. At 03:01 a Redis
	// replica is removed, and the primary loses its majority. Without this handshake, the entry
	// would be a minute old, and only an operator could end the stop.
	unrecorded := hasMajority && now.Mono-s.admittedAt >= recountInterval
	return s.isAddressCheckDue(now, untilNext), unrecorded
}

// isAddressCheckDue reports whether to check the address now.
//
// A node is checked about every recountInterval if its primary lacks the majority, or if the
// address has left that primary. In both cases, a check can let the node vote again. Otherwise
// addressWatch.isDue decides. But a node that never had a Redis replica cannot fail over, so that
// node needs no regular check.
func (s *State) isAddressCheckDue(now clock.Reading, untilNext time.Duration) bool {
	checkCanEndStop := s.lacksMajority() || s.address.hasLeft(s.address.primaryID)
	if checkCanEndStop && s.Recount.isDue(now) {
		return true
	}
	return s.address.hadReplicas && s.address.isDue(now, untilNext)
}

// An AddressCheck is what the client knew when it began a new connection to the address.
type AddressCheck struct {
	ID      string // of the primary that the client uses
	Recount bool   // that primary lacks its majority, so the check must run recount.lua
	runID   string
}

// A Move is the result of an AddressCheck.
type Move struct {
	// Left means that the address leads to another primary. The votes and renewals of the previous
	// one no longer count, and the driver must close the connections to it. If they stayed open, all
	// clients could keep sending their requests to the old primary, and would get no votes.
	Left     bool
	Returned bool   // the address is back at a primary that it had left, as when a failover is undone
	Warning  string // for the log; "" if there is none
}

// PlanAddressCheck begins a check of the address.
func (s *State) PlanAddressCheck(now clock.Reading) AddressCheck {
	s.address.checkedAt = now
	return AddressCheck{ID: s.address.primaryID, Recount: s.lacksMajority(),
		runID: s.world.Server().RunID}
}

// ObserveAddress ends a check whose new connection has reached a server with this run ID. The last
// two arguments are zero if no server has answered.
func (s *State) ObserveAddress(c AddressCheck, reached redisinfo.Replication, runID string) Move {
	switch {
	case reached.Role != "master": // a Redis replica or a failure does not show a second primary
	case reached.Identity != c.ID:
		sameProcess := runID != "" && runID == c.runID
		return s.leavePrimary(c.ID, sameProcess)
	case s.address.hasLeft(c.ID):
		s.address.leftID = ""
		return Move{Returned: true}
	}
	return Move{}
}

// leavePrimary stops counting the votes and renewals of the primary with this ID.
//
// sameProcess is true if the address still leads to the same run ID, and only the replication ID is
// new. That happens when a restarted primary gets its first Redis replica back. The address has not
// moved in that case, so there is no warning. leavePrimary still does everything else, because a
// proxy can show one run ID for all servers, and so hide a real move.
func (s *State) leavePrimary(id string, sameProcess bool) Move {
	move, refusal := Move{Left: true}, errAddressLeft
	if sameProcess {
		refusal = fault.ErrRestarted
	} else if !s.address.hasLeft(id) {
		move.Warning = warnAddressLeft
	}
	s.address.leftID = id
	s.Recount.reset()
	if s.address.primaryID == id { // else a request has reached another primary meanwhile
		s.refusal = refusal
		s.expectedID = ""
	}
	return move
}
