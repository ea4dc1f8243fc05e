package guard

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	// replicaGrace is how long a primary keeps voting after it last had a majority of its node's
	// servers. It gives Redis replicas time to restart.
	replicaGrace = 10 * time.Second
	// promotionDelay is how much longer than MaxTTL the quarantine lasts on a node that has or had
	// Redis replicas. After a failover, the old primary can keep granting locks until replicaGrace
	// has passed, so the new primary must wait that much longer. Another 3 s allow for slewed
	// clocks, and for the old primary noticing late that it is cut off. Redis counts lag in whole
	// seconds, so a replica that counts as connected may have last answered 2 s ago.
	promotionDelay = replicaGrace + 3*time.Second
	// membersInterval is the shortest time between two requests for CLUSTER NODES.
	membersInterval = time.Second
)

// A replicaSet tracks the servers of one dataset: the primary and its Redis replicas.
//
// Any Redis replica can be promoted while the old primary keeps running. The two primaries must not
// both vote, so a primary votes only while a majority of the node's servers is connected. Clients
// count the servers in INFO, and ql:node records the largest number seen since the last recount.
//
// Suppose that MaxTTL is 10 s, that primary P is cut off at 03:00:00, and that its Redis replica R
// is promoted at once. P keeps voting until replicaGrace ends, at 03:00:10. The last lock that P
// grants ends by 03:00:20. R waits for MaxTTL plus promotionDelay, and votes from 03:00:23.
//
// R also has copies of the keys of held locks, but a renewal on R does not count before 03:00:23.
// Otherwise a holder could renew its lock on R, while the key expires on P. P could then grant the
// same lock to another client.
//
// Guarded by Guard.mu.
type replicaSet struct {
	recount *recount // knows how a stop ends
	trusted bool     // TrustReplicas is set, so nothing is checked
	// servers is the largest number of servers seen since the last recount. It is 0 if the node
	// never had a Redis replica, with one exception. If min-replicas-to-write is set, admit.lua
	// stores at least 1 when it admits a new dataset.
	servers      int
	connected    int           // replicas, when last observed
	belowMin     bool          // when last observed; see isBelowMinReplicas
	lastMajority clock.Reading // when a majority of the servers was last connected
	votesAt      time.Duration // when the dataset may vote, by the local monotonic clock

	// firstReplica is true if the node was a single server until its replication ID changed, as the
	// ID does when a server gets its first Redis replica. The new ID starts a quarantine. But no
	// other primary can have granted the node's locks, so renewals still count during that
	// quarantine. Without this exception, adding a Redis replica would end every held lock.
	firstReplica bool
}

// newReplicaSet returns the set of a dataset whose servers have not been observed yet.
func (g *Guard) newReplicaSet() replicaSet {
	return replicaSet{recount: g.recount, trusted: g.settings.TrustReplicas}
}

// observe updates the set from a reply to INFO. The argument at is when INFO was sent.
//
// The argument record is the value of the field "servers" in ql:node: a dataset's ID, a space, and
// the number of servers. It is "" if the caller has not read that field. The result is true if the
// value in ql:node must be updated, because INFO shows more servers or another ID.
func (s *replicaSet) observe(
	r redisinfo.Replication, record string, at clock.Reading,
) (outdated bool) {
	id, number, _ := strings.Cut(record, " ")
	if id == r.Identity {
		if n, err := strconv.Atoi(number); err == nil {
			s.servers = n
		}
	}
	s.connected = r.Replicas
	if 2*(1+r.Replicas) > s.servers {
		s.lastMajority = at
	}
	moreServers := r.Replicas > 0 && 1+r.Replicas > s.servers
	countedForAnother := id != "" && id != r.Identity
	return !s.trusted && (moreServers || countedForAnother)
}

// checkMajority returns an error if the primary may not vote because too few servers are connected.
//
// The primary may still vote if this client saw it with a majority at most replicaGrace ago. A
// client that has never seen a majority allows no grace period, because the Redis replicas may have
// left an hour before the client started.
func (s *replicaSet) checkMajority(now clock.Reading) error {
	if s.belowMin {
		return errBelowMinReplicas
	}
	if s.trusted || s.servers < 2 {
		return nil
	}
	hadMajorityRecently := !s.lastMajority.IsZero() && now.Since(s.lastMajority) <= replicaGrace
	if hadMajorityRecently {
		return nil
	}
	return s.recount.newMissingReplicasError(s.servers-1, s.servers-1-s.connected)
}

// checkHeldKeys returns an error if a key on this dataset does not prove that its lock is held.
func (s *replicaSet) checkHeldKeys(now clock.Reading) error {
	if s.trusted || s.servers == 0 {
		return nil
	}
	if left := s.votesAt - now.Mono; left > 0 && !s.firstReplica {
		return &WaitError{Left: left}
	}
	return s.checkMajority(now)
}

// stopsAfterFailover reports whether the node would not vote after a failover, because its
// connected Redis replicas alone are not a majority of its servers. Suppose that a node has three
// servers, and that one Redis replica is down. If the primary fails too, the promoted replica is
// only one of three servers. The result is false for a node with two servers, because the promoted
// server of such a node may vote alone.
//
// The result stays true if an operator has removed the third server on purpose. A removed Redis
// replica looks like one that is cut off. So outside a Redis Cluster, the recorded number of
// servers does not fall by itself while the node votes.
func (s *replicaSet) stopsAfterFailover() bool {
	return !s.trusted && s.servers >= 3 && 2*s.connected <= s.servers
}

// hasNoSpare reports whether min-replicas-to-write would stop the node after a failover. With two
// servers and a setting of 1, the promoted server has no Redis replica, and refuses every write.
//
// hasNoSpare uses Redis's own count of replicas, because a client with DisableRestartGuard does not
// count them.
func hasNoSpare(server redisinfo.ServerInfo) bool {
	// An ordinary node has a setting of 0 and no Redis replicas, and would pass the second comparison.
	return server.MinReplicas > 0 && server.GoodReplicas <= server.MinReplicas
}

// observeServers calls replicaSet.observe and returns its result. It also records when a server was
// last missing. Called with g.mu held.
func (g *Guard) observeServers(
	state redisinfo.Replication, record string, at clock.Reading,
) (outdated bool) {
	if state.Replicas < g.replicas.connected {
		g.changedAt = g.now()
	}
	outdated = g.replicas.observe(state, record, at)
	g.replicas.belowMin = g.isBelowMinReplicas(state)
	if g.replicas.servers > 0 {
		g.address.hadReplicas = true
	}
	// A missing server may have been promoted, and the address may be about to move to it. Setting
	// unsettledAt makes the client check the address every 10 s instead of every minute. Otherwise
	// the client could still count this primary's votes when the promoted server starts to vote.
	if 1+state.Replicas < g.replicas.servers {
		g.address.unsettledAt = at
	}
	return outdated
}

// observeReplicas records the replicas in a batch's INFO, and reports whether an admission is due.
// Called with g.mu held.
//
// In a Redis Cluster, an admission is also due while the primary lacks its majority. Suppose that
// both Redis replicas of a primary are removed at 03:00:00. The admission lowers the recorded
// number of servers, so the node does not stop voting at 03:00:10.
func (g *Guard) observeReplicas(state redisinfo.Replication, batch *redisnode.Batch) bool {
	outdated := g.observeServers(state, batch.Servers, batch.Sent)
	isMinority := 2*(1+state.Replicas) <= g.replicas.servers
	return outdated || (isMinority && g.mayCheckMembers())
}

// mayCheckMembers reports whether the guard may send CLUSTER NODES now. Called with g.mu held.
//
// The reply can lead to an admission that lowers the number of servers in ql:node. A client with
// TrustReplicas counts no servers, so it must not lower that number, on which other clients rely.
func (g *Guard) mayCheckMembers() bool {
	canList := g.isCluster() && g.listing.obstacle == nil // else listedServers retries, and slower
	mayLowerCount := canList && !g.replicas.trusted && !g.settings.ReadOnly
	return mayLowerCount && (g.membersAt.IsZero() || g.now().Since(g.membersAt) >= membersInterval)
}

// startMembersCheck reports whether the caller must call readMembers: the node is a Redis Cluster,
// and has fewer servers connected than recorded.
func (g *Guard) startMembersCheck() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, stopped := g.refusal.(*missingReplicasError)
	hasAllServers := !stopped && 1+g.replicas.connected >= g.replicas.servers
	if hasAllServers || !g.mayCheckMembers() {
		return false
	}
	g.membersAt = g.now()
	return true
}

// readMembers sends CLUSTER NODES and INFO, and returns the reply to INFO. It sets allConnected in
// that reply if the missing servers have left the shard, so that an admission may lower the
// recorded number of servers. A cluster keeps listing a replica that is only down or cut off.
//
// Suppose that an operator removes another shard. Its servers first become replicas of this shard,
// so this node's recorded number of servers rises. Then those servers leave the cluster. If the
// number could not fall again, this shard's primary could lack its majority forever.
func (g *Guard) readMembers(ctx context.Context) (infoReply, error) {
	batch := redisnode.Batch{WantMembers: true, WantReplication: true, Record: g.nodeKey}
	if err := g.Exec(ctx, &batch); err != nil {
		return infoReply{}, err
	}
	info, state := infoOf(&batch), redisinfo.ParseReplication(batch.Replication)
	members, ok := redisinfo.ParseMembers(batch.Members)
	countedFor, _, _ := strings.Cut(batch.Servers, " ")
	listsOnlyConnected := ok && members.Replicas <= state.Replicas
	// If ql:node has the number of servers of another dataset, one of two things has happened.
	// Either the hash slot of the keys has moved to this shard, or this server has replaced a
	// primary in a failover. After a failover the number must not fall, because the old primary may
	// still vote with its other replicas. The cluster lists an old primary as a primary without
	// slots, so look for such a member. admit.lua also checks for a promotion, but misses it if the
	// promoted server has restarted since.
	mayHaveOldPrimary := countedFor != state.Identity && members.SlotlessPrimary
	// Without master_replid, the client counts no replicas and sees no promotion.
	info.allConnected = listsOnlyConnected && !state.NoReplID && !mayHaveOldPrimary
	return info, nil
}

// checkHeldKeys voids the replies that rely on a held key, such as renewals, if the key does not
// prove that the lock is held:
//
//   - On a node that has or had Redis replicas, a key proves nothing while another primary may
//     vote; see replicaSet.
//   - On a node without replicas the key is enough, even after a restart with data, because no
//     other server has a copy.
//   - A key on the server of another node never counts.
func (g *Guard) checkHeldKeys(ctx context.Context, batch *redisnode.Batch) error {
	if !slices.ContainsFunc(batch.Calls, reliesOnHeldKey) {
		return nil
	}
	refusal, err := g.heldKeyRefusal(ctx, batch)
	if refusal = cmp.Or(refusal, err); refusal == nil {
		return nil
	}
	voidHeldKeys(batch, refusal)
	return err
}

// voidHeldKeys replaces the replies that rely on a held key with the refusal.
func voidHeldKeys(batch *redisnode.Batch, refusal error) {
	for i := range batch.Calls {
		if reliesOnHeldKey(batch.Calls[i]) {
			voidCall(&batch.Calls[i], refusal)
		}
	}
}

// heldKeyRefusal applies the rules of checkHeldKeys to the server that answered the batch. If a key
// on that server does not prove that its lock is held, refusal is the reason. err is set if the
// check itself has failed.
func (g *Guard) heldKeyRefusal(ctx context.Context, batch *redisnode.Batch) (refusal, err error) {
	state := redisinfo.ParseReplication(batch.Replication)
	g.mu.Lock()
	known := batch.ReplicationErr != nil || state.Identity == g.lastID
	outdated := known && g.observeReplicas(state, batch)
	left := g.checkLeft(cmp.Or(state.Identity, g.lastID))
	g.mu.Unlock()
	if batch.ReplicationErr == nil && state.Role != "master" {
		return errNotPrimary, nil
	}
	if left != nil {
		return left, nil
	}
	if refusal, err := g.checkOwnServer(ctx, batch, state.Identity); refusal != nil || err != nil {
		return refusal, err
	}
	if g.hasOtherNodes() && batch.SpansDatasets {
		noteServer(batch, redisinfo.UnknownServer) // it may have restarted during the batch
	}
	if g.settings.TrustReplicas {
		return nil, nil
	}
	// A renewal can be the first request after a failover. Only an admission shows whether this
	// server was promoted, and from when its keys count.
	if !known || outdated {
		if refusal, err := g.admitFor(ctx, batch); refusal != nil || err != nil {
			return refusal, err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	refusal = g.replicas.checkHeldKeys(g.now())
	if wait, ok := refusal.(*WaitError); ok {
		wait.causedBy(g.cause)
	}
	return refusal, nil
}

// reliesOnHeldKey reports whether the call succeeded because the node has the lock's key.
func reliesOnHeldKey(c redisnode.Call) bool {
	return c.Command.Script.NeedsKey && c.Err == nil && succeeded(&c)
}
