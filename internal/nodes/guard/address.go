package guard

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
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

// keepOnePrimary is the remedy for an address that has led to two servers. The text does not say
// which server to stop, because a load balancer or a stale DNS answer can also lead to the wrong
// server.
const keepOnePrimary = "make sure that only one of its servers is a primary, and that the address" +
	" leads only there"

// warnAddressLeft follows the word "node" in the log.
const warnAddressLeft = "has moved: its address now leads to another primary, so this client" +
	" ignores the previous one and reconnects; " + keepOnePrimary

var errAddressLeft = errors.New("not usable: a connection reached a primary that the node's" +
	" address has left. The client reconnects by itself; if this error lasts, " + keepOnePrimary)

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
//
// Guarded by Guard.mu.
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

// CheckServers does the periodic work for a node that has or had Redis replicas: it checks the
// address, and runs a handshake if one is needed. It sends nothing if the node never had a Redis
// replica, or has no plain address.
//
// The next call must follow within untilNext, which is at most 10 s, and calls must not overlap.
// CheckServers blocks until the server has answered or ctx ends. The argument timeout limits only
// the handshake. The check of the address has its own time limit, which the Redial method of g.node
// applies.
func (g *Guard) CheckServers(ctx context.Context, timeout, untilNext time.Duration) {
	g.mu.Lock()
	counted := !g.off && !g.replicas.trusted
	hasMajority := g.replicas.servers > 1 && g.refusal == nil && !g.lacksMajority()
	// If unrecorded is true, the handshake below runs, and its admission records in ql:node that
	// the primary still has its majority. recount.lua can end a later stop only if that entry is at
	// most 30 s old when the script first runs.
	//
	// The health check usually runs such an admission, but not during a backoff. Suppose that
	// callers keep the backoff running during a quarantine from 03:00 to 03:01. At 03:01 a Redis
	// replica is removed, and the primary loses its majority. Without the handshake below, the
	// entry would be a minute old, and only an operator could end the stop.
	unrecorded := hasMajority && g.now().Mono-g.admittedAt >= recountInterval
	due := g.isAddressCheckDue(untilNext)
	g.mu.Unlock()
	if !counted || !g.recount.isPossible() {
		return
	}
	changed := false
	if due {
		g.notifier.warnOfMissedHooks(g.node)
		changed = g.checkAddress(ctx)
	}
	if changed || unrecorded {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, _ = g.FullHandshake(ctx) // the next health check reports a failure
	}
}

// isAddressCheckDue reports whether to check the address now. Called with g.mu held.
//
// A node is checked about every recountInterval if its primary lacks the majority, or if the
// address has left that primary. In both cases, a check can let the node vote again. Otherwise
// addressWatch.isDue decides. But a node that never had a Redis replica cannot fail over, so that
// node needs no regular check.
func (g *Guard) isAddressCheckDue(untilNext time.Duration) bool {
	checkCanEndStop := g.lacksMajority() || g.address.hasLeft(g.address.primaryID)
	if checkCanEndStop && g.recount.isDue() {
		return true
	}
	return g.address.hadReplicas && g.address.isDue(g.now(), untilNext)
}

// checkAddress makes a new connection to the address. It reports whether a handshake is needed,
// because the address has moved or the node has its majority again.
func (g *Guard) checkAddress(ctx context.Context) (changed bool) {
	g.mu.Lock()
	ownID := g.address.primaryID
	ownRunID := g.info.cached().details.RunID
	lacking := g.lacksMajority()
	g.address.checkedAt = g.now()
	g.mu.Unlock()
	server, recounted := g.recount.check(ctx, lacking, g.extraQuarantine())
	reached := redisinfo.ParseReplication(server.Info)
	switch {
	case reached.Role != "master": // a Redis replica or a failure does not show a second primary
		return false
	case reached.Identity != ownID:
		sameProcess := server.RunID != "" && server.RunID == ownRunID
		g.leavePrimary(ctx, ownID, sameProcess)
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	// The address can come back to a primary that it had left, as when a failover is undone.
	returned := g.address.hasLeft(ownID)
	if returned {
		g.address.leftID = ""
	}
	return returned || recounted
}

// leavePrimary stops counting the votes and renewals of the primary with this ID. It also closes
// the connections to that server. If they stayed open, all clients could keep sending their
// requests to the old primary, and would get no votes.
//
// sameProcess is true if the address still leads to the same run ID, and only the replication ID is
// new. That happens when a restarted primary gets its first Redis replica back. The address has not
// moved in that case, so leavePrimary logs no warning. It still does everything else, because a
// proxy can show one run ID for all servers, and so hide a real move.
func (g *Guard) leavePrimary(ctx context.Context, id string, sameProcess bool) {
	refusal := errAddressLeft
	if sameProcess {
		refusal = errDatasetChanged
	}
	g.mu.Lock()
	logged := g.address.hasLeft(id)
	g.address.leftID = id
	if g.address.primaryID == id { // else a request has reached another primary meanwhile
		g.refusal = refusal
		g.expectedID = ""
	}
	g.mu.Unlock()
	if !logged && !sameProcess {
		g.notifier.warn(warnAddressLeft)
	}
	g.recount.reset()
	g.node.(redisnode.Redialer).Leave(ctx, id)
	g.Reconnected()
}

// checkLeft returns errAddressLeft if the address has left the primary with this ID. In that case
// checkLeft also closes the connections to that primary again: the caller has just had a reply from
// there, so a connection may still be open. Called with g.mu held.
func (g *Guard) checkLeft(id string) (refusal error) {
	if !g.address.hasLeft(id) {
		return nil
	}
	go g.node.(redisnode.Redialer).Leave(context.Background(), id) // the node limits this call
	return errAddressLeft
}

// reachedPrimary records which primary a handshake has reached. It returns a refusal if an earlier
// check has found that the address leads to another primary.
func (g *Guard) reachedPrimary(state redisinfo.Replication) (refusal error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if state.Identity != g.address.primaryID {
		g.changedAt = g.now()
		g.address.observeNewPrimary(state.Identity, g.now())
	}
	return g.checkLeft(state.Identity)
}
