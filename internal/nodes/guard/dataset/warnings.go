package dataset

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
)

// Warnings about a node. Each follows the word "node" in the log.
const (
	warnTestServer = "is a test server, so the restart guard is off: if it restarts while a lock is" +
		" held, two clients may hold that lock"
	warnRunID = "reports no master_replid in INFO, so the restart guard uses run_id and cannot" +
		" count Redis replicas: if a replica is promoted while its primary still serves clients," +
		" two clients may hold a lock"
	warnAddressLeft = "has moved: its address now leads to another primary, so this client" +
		" ignores the previous one and reconnects; " + keepOnePrimary
)

// Warnings returns the current warnings about the dataset. The argument server must not count a
// backup as a Redis replica.
func (s *State) Warnings(now clock.Reading, server redisinfo.ServerInfo) []string {
	all := []string{s.limitation, s.failoverWarning(now), s.deadEntriesWarning(),
		maxTTLWarning(s.config, s.maxTTL)}
	if s.lastID != "" && server.Role == "master" { // else it has other warnings
		server.Replicas = max(server.Replicas, s.replicas.connected) // a vote may have seen it first
		all = append(all, aofWarning(s.config, server, s.replicas.servers > 0))
	}
	return slices.DeleteFunc(all, func(w string) bool { return w == "" })
}

// limitationOf returns the warning for this kind of dataset ID, or "" for master_replid.
func limitationOf(state redisinfo.Replication) string {
	if state.NoReplID {
		return warnRunID
	}
	return ""
}

// maxTTLWarning returns a warning if a node has recorded a larger MaxTTL than this client's. The
// recorded value lengthens the quarantine, which protects the other client's locks. But if the
// nodes lose their data, they lose that value too, and this client would start too short a
// quarantine.
func maxTTLWarning(settings *Config, recorded time.Duration) string {
	if settings.ReadOnly || recorded-settings.MaxTTL < time.Millisecond { // the node rounds up
		return ""
	}
	return fmt.Sprintf("has or had a client with MaxTTL %v, and this client has %v: if the nodes"+
		" lose their data, two clients may hold a lock. Use the same MaxTTL everywhere. To lower"+
		" the node's value, see docs/redis.md#ending-a-quarantine", recorded, settings.MaxTTL)
}

// aofWarning returns a warning if TrustAOF is set but does not apply to a node. The argument
// hadReplicas is true if ql:node records a number of servers, as it does once the node has had a
// Redis replica.
func aofWarning(settings *Config, details redisinfo.ServerInfo, hadReplicas bool) string {
	if !settings.TrustAOF {
		return ""
	}
	reason := notDurable(details)
	switch {
	case reason != "":
	case settings.TrustReplicas:
		reason = "TrustReplicas keeps the client from counting Redis replicas. Unset one of the two"
	case hadReplicas:
		reason = "it had a Redis replica, or was one. If no other server is left, delete its key " +
			settings.Prefix + "ql:node, which starts one quarantine"
	default:
		return ""
	}
	return "will be quarantined after a restart although TrustAOF is set, because " + reason
}

// failoverWarning returns a warning if the node would not vote after a failover.
//
// The warning advises "quorumlock admit" only if isVotingSteadily is true. Such a node has no
// quarantine that the command could end, so the command only lowers the recorded number of servers.
func (s *State) failoverWarning(now clock.Reading) string {
	hasMajority := 2*(1+s.replicas.connected) > s.replicas.servers // else it reports a stop
	if !hasMajority || !s.stopsAfterFailover() {
		return ""
	}
	remedy := followManual
	if s.isVotingSteadily(now) {
		remedy = `run "quorumlock admit" for this node, but only while "quorumlock nodes" shows` +
			" that it votes"
	}
	return fmt.Sprintf("had %d Redis replicas and has %d, so it would stop voting after a"+
		" failover. If a replica was removed permanently, %s", s.replicas.servers-1,
		s.replicas.connected, remedy)
}

// deadEntriesWarning returns a warning if a pair votes only because its dataset is older than the
// dead entries of its sentinels. Beside two of them, a new dataset waits; see serversFor. Beside
// one, it counts three servers, and so stops at its next failover.
func (s *State) deadEntriesWarning() string {
	hasDeadEntries := s.listing.Sentinels.Entries > 2 && s.listing.Sentinels.Gone > 0
	if !s.isPair() || !hasDeadEntries || s.refusal != nil {
		return ""
	}
	return "is a pair whose sentinels list further servers, so it can stop voting after a restart" +
		" of its primary, and a new Prefix may never start: " + resetSentinels
}

// isVotingSteadily reports whether the node voted at its last admission, and has not changed
// recently. A change is a new primary, or a lost Redis replica. A change is recent for as long as
// the quarantine of a promoted server lasts: MaxTTL plus ExtraQuarantine.
//
// Suppose that this quarantine lasts 23 s, and that a Redis replica disconnects at 03:00:00. That
// server may have been promoted, and is then in quarantine until 03:00:23. "quorumlock admit" could
// reach the promoted server and end its quarantine too early. So the result is false until
// 03:00:23.
//
// A client that has just started, as in the quorumlock command, does not know when the last change
// was. So its first contact with the primary counts as a change.
func (s *State) isVotingSteadily(now clock.Reading) bool {
	quarantined := s.lastQuarantineEnd() > s.repliedAt
	settled := now.Since(s.changedAt) >= s.config.LargestMaxTTL()+ExtraQuarantine(s.world.Server())
	return settled && !quarantined && s.refusal == nil
}
