package guard

import "fmt"

// This file decides when a text may advise "quorumlock admit". That command lets a node vote at
// once, so it can give a lock to a second holder during any quarantine or failover.
//
// If a node does not vote, a text may advise the command only together with the steps that must
// come first. A client cannot tell the removal of a Redis replica from a failover, and a failover
// can take any time. Only the operator knows which of the two has happened.

// followManual is the remedy after Redis replicas were removed. That section has the conditions.
const followManual = "follow docs/failovers.md#removing-redis-replicas"

// afterRemoval is followManual as a sentence.
const afterRemoval = "If they were removed permanently and no other server is the primary, " +
	followManual

// afterRestart has the remedies for a primary that has restarted without its Redis replicas, as
// when a deployment becomes standalone. Keep the text short: the status page shows only 500 bytes
// of the error that contains it.
const afterRestart = "If none is ever promoted while its primary can serve clients, set" +
	" Config.TrustReplicas. Or, if they are gone for good, make sure that no failover is in" +
	" progress and no other server is the primary, wait for MaxTTL, then admit the node: " +
	followManual

// failoverWarning returns a warning if the node would not vote after a failover. The warning
// advises "quorumlock admit" only if isVotingSteadily is true. The command then ends no quarantine,
// and only lowers the recorded number of servers. Called with g.mu held.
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
// the quarantine of a promoted server lasts. Called with g.mu held.
//
// Suppose that a Redis replica leaves at 03:00:00. It may have been promoted, and with a MaxTTL of
// 10 s it is then in quarantine until 03:00:23. "quorumlock admit" could reach that server and end
// its quarantine. A client that has just started, as in the quorumlock command, does not know when
// the last change was. So its first contact with the primary counts as a change.
func (g *Guard) isVotingSteadily() bool {
	quarantined := g.from != 0 && g.quarantineEnd(g.since, g.from, g.maxTTL) > g.repliedAt
	settled := g.now().Since(g.changedAt) >= g.commands.LargestMaxTTL()+g.extraQuarantine()
	return settled && !quarantined && g.refusal == nil
}
