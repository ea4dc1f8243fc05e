package guard

import "fmt"

// This file decides when an error or a warning may advise "quorumlock admit". That command lets a
// node vote at once. During a quarantine or a failover, it can thus give a lock to a second holder.
//
// If a node does not vote, a message may advise the command only together with two precautions:
// make sure that no other server is or becomes the primary, and then wait for MaxTTL. The client
// cannot take the first precaution itself. The removal of a Redis replica looks like a failover to
// the client, and a failover can take any time. Only the operator knows which has happened.

// followManual is the remedy after Redis replicas were removed. That section has the conditions.
const followManual = "follow docs/failovers.md#removing-redis-replicas"

// afterRemoval is followManual as a sentence.
const afterRemoval = "If they were removed permanently and no other server is the primary, " +
	followManual

// afterRestart is the advice for a primary that has restarted without its Redis replicas, as when a
// deployment becomes standalone. The advice ends an error message. Keep it short, because the
// status page shows only the first 500 bytes of that message.
const afterRestart = "If none is ever promoted while its primary can serve clients, set" +
	" Config.TrustReplicas. Or, if they are gone for good, make sure that no failover is in" +
	" progress and no other server is the primary, wait for MaxTTL, then admit the node: " +
	followManual

// failoverWarning returns a warning if the node would not vote after a failover. Called with g.mu
// held.
//
// The warning advises "quorumlock admit" only if isVotingSteadily is true. Such a node has no
// quarantine that the command could end, so the command only lowers the recorded number of servers.
func (g *Guard) failoverWarning() string {
	hasMajority := 2*(1+g.replicas.connected) > g.replicas.servers // else it reports a stop
	if !hasMajority || !g.replicas.stopsAfterFailover() {
		return ""
	}
	remedy := followManual
	if g.isVotingSteadily() {
		remedy = `run "quorumlock admit" for this node, but only while "quorumlock nodes" shows` +
			" that it votes"
	}
	return fmt.Sprintf("had %d Redis replicas and has %d, so it would stop voting after a"+
		" failover. If a replica was removed permanently, %s", g.replicas.servers-1,
		g.replicas.connected, remedy)
}

// isVotingSteadily reports whether the node voted at its last admission, and has not changed
// recently. A change is a new primary, or a lost Redis replica. A change is recent for as long as
// the quarantine of a promoted server lasts: MaxTTL plus extraQuarantine. Called with g.mu held.
//
// Suppose that this quarantine lasts 23 s, and that a Redis replica disconnects at 03:00:00. That
// server may have been promoted, and is then in quarantine until 03:00:23. "quorumlock admit" could
// reach the promoted server and end its quarantine too early. So the result is false until
// 03:00:23.
//
// A client that has just started, as in the quorumlock command, does not know when the last change
// was. So its first contact with the primary counts as a change.
func (g *Guard) isVotingSteadily() bool {
	quarantined := g.from != 0 && g.quarantineEnd(g.since, g.from, g.maxTTL) > g.repliedAt
	settled := g.now().Since(g.changedAt) >= g.commands.LargestMaxTTL()+g.extraQuarantine()
	return settled && !quarantined && g.refusal == nil
}
