package guard

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/command"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// The modes of an admission. The values are arguments of admit.lua.
const (
	modeNormal   = ""      // start the quarantine of a dataset that has no record
	modeRenew    = "renew" // restart the quarantine
	modeLower    = "lower" // like modeNormal, and count only the servers that are connected
	modeKeep     = "keep"  // like modeNormal, but a restart that kept the record starts none
	modeUnsynced = "async" // like modeNormal, and modeKeep does not apply to the next restart
	modeOperator = "vote"  // end the quarantine, because an operator says so
	modeReadOnly = "see"   // read the dataset's record, and write nothing
)

var (
	errNeverAdmitted = fault.ErrUnused
	errBadAdmission  = errors.New("invalid reply to an admission")
)

// An infoReply is a reply to INFO, and the time at which INFO was sent. An admission may use the
// reply only right after it arrived. The zero value means that there is no reply.
type infoReply struct {
	text   string
	err    error
	at     clock.Reading
	server string // the address that answered, if the node can move between servers

	allConnected bool   // the node's Redis Cluster lists no other servers than those in text
	origin       origin // of the dataset in text; see Guard.withOrigin
}

// infoOf returns the reply to the INFO that ended a batch.
func infoOf(b *redisnode.Batch) infoReply {
	return infoReply{text: b.Replication, err: b.ReplicationErr, at: b.Sent, server: b.Server}
}

// admit runs an admission, which determines when a dataset may start to vote. The argument info is
// the reply to INFO that identifies the dataset. If that argument is empty, admit sends INFO first.
//
// A node that is a Redis Cluster may have fewer servers connected than ql:node records. After the
// admission, admit then asks the cluster whether the missing servers have left the shard. If so, a
// second admission lowers the number in ql:node; see readMembers.
func (g *Guard) admit(ctx context.Context, mode string, info infoReply) (refusal, err error) {
	defer g.afterAdmission()
	if g.settings.ReadOnly && mode != modeOperator {
		mode = modeReadOnly
	}
	refusal, err = g.admitDataset(ctx, mode, info)
	if err != nil || mode != modeNormal || !g.startMembersCheck() {
		return g.withOutlook(ctx, refusal), err
	}
	if info, err = g.readMembers(ctx); err != nil || !info.allConnected {
		return g.withOutlook(ctx, refusal), err
	}
	refusal, err = g.admitDataset(ctx, mode, info)
	return g.withOutlook(ctx, refusal), err
}

// admitDataset is admit without the check for servers that have left a Redis Cluster.
func (g *Guard) admitDataset(
	ctx context.Context, mode string, info infoReply,
) (refusal, err error) {
	for range 3 { // the dataset can change between INFO and the admission
		if redisinfo.ParseReplication(info.text).Identity == "" && info.err == nil {
			if info, refusal, err = g.readInfo(ctx, mode); refusal != nil || err != nil {
				return refusal, err
			}
		}
		if info, refusal, err = g.withOrigin(ctx, info); refusal != nil || err != nil {
			return refusal, err
		}
		state := redisinfo.ParseReplication(info.text)
		if info.err != nil {
			return g.admitWithoutInfo(info.err), nil
		}
		if refusal := g.checkPrimary(state); refusal != nil {
			return g.refuse(refusal), nil
		}
		admission := g.admission(mode, state, info)
		admission.Listed, refusal, err = g.listedServers(ctx, state)
		switch {
		case err != nil:
			return nil, err
		case refusal == errDatasetChanged:
			info = infoReply{}
			continue
		case refusal != nil:
			return g.refuse(refusal), nil
		}
		batch, err := g.sendAdmission(ctx, info.server, admission)
		if err != nil {
			return nil, err
		}
		if redisinfo.ParseReplication(batch.Replication).Identity == state.Identity {
			g.mu.Lock()
			g.server = batch.Server
			g.mu.Unlock()
			return g.handleAdmission(ctx, mode, info, state, &batch.Calls[0])
		}
		info = infoOf(batch)
	}
	return g.refuse(errDatasetChanged), nil
}

// checkPrimary returns a refusal if the server in state must not be admitted.
func (g *Guard) checkPrimary(state redisinfo.Replication) (refusal error) {
	switch {
	case state.Role == "sentinel":
		return errSentinel
	case state.Role != "master":
		return errNotPrimary
	case state.Identity == redisinfo.NoIdentity:
		return errNoID
	case g.isBelowMinReplicas(state):
		return errBelowMinReplicas
	}
	return g.reachedPrimary(state)
}

// admission returns the arguments for admitting the dataset in state, apart from Listed.
func (g *Guard) admission(
	mode string, state redisinfo.Replication, info infoReply,
) command.Admission {
	if mode == modeNormal && info.allConnected {
		mode = modeLower
	} else if mode == modeNormal && g.settings.TrustAOF {
		mode = g.aofMode(info.origin)
	}
	return command.Admission{Mode: mode, State: state, Process: info.origin.process,
		TrustReplicas: g.settings.TrustReplicas, Extra: g.extraQuarantine(), Overlap: g.overlap(),
		Evicts: g.info.cached().details.Evicts, SawOldPrimary: g.sawOldPrimary(state.Identity)}
}

// admitCall returns the one call of an admission's batch.
func (e *env) admitCall(a command.Admission) []redisnode.Call {
	return []redisnode.Call{{Command: e.commands.Admit(a)}}
}

// sendAdmission sends an admission followed by INFO, and returns the last batch that it sent.
//
// admit.lua may ask for a confirmation. The script then replies with a timestamp, and acts only
// when the admission is repeated with that timestamp. sendAdmission repeats the admission only if
// the INFO shows that the first batch has reached the intended dataset.
//
// Suppose that a node has two servers, and that B replaces A as the primary. The admission of B
// lets B vote without a Redis replica. But a connection pool still has a connection to A, and sends
// that admission to A. If sendAdmission confirmed it, A could vote without a Redis replica too.
func (l *link) sendAdmission(
	ctx context.Context, server string, a command.Admission,
) (*redisnode.Batch, error) {
	send := func() (*redisnode.Batch, error) {
		// OnlyAt keeps the admission from going to another server than the one that answered INFO.
		// Suppose that a Redis Cluster moves the node's slot from server A to B after INFO. Without
		// OnlyAt, B would store A's ID in ql:node, and every client would wait for a quarantine.
		batch := &redisnode.Batch{WantReplication: true, OnlyAt: server, Calls: l.admitCall(a)}
		return batch, l.Exec(ctx, batch)
	}
	batch, err := send()
	if err != nil {
		return nil, err
	}
	reply, _ := script.ParseAdmit(batch.Calls[0].Reply) // the caller reports an invalid one
	reached := redisinfo.ParseReplication(batch.Replication).Identity
	if reply.Letter != script.Unconfirmed || reached != a.State.Identity {
		return batch, nil
	}
	a.Stamp = reply.Stamp
	return send()
}

// readInfo sends INFO and returns the reply. It also returns a refusal if the node was missing
// Redis replicas and nothing has changed since, because an admission would then be pointless.
//
// For a node that was missing Redis replicas, readInfo also reads the recorded number of servers.
// An operator may have lowered that number through another client, and INFO would not show that.
func (g *Guard) readInfo(ctx context.Context, mode string) (info infoReply, refusal, err error) {
	batch := redisnode.Batch{WantReplication: true}
	wasMissing := mode == modeNormal && g.isMissingReplicas()
	if wasMissing {
		batch.Record = g.nodeKey
	}
	if err := g.Exec(ctx, &batch); err != nil {
		return infoReply{}, nil, err
	}
	if wasMissing {
		refusal = g.stillMissingReplicas(&batch)
	}
	return infoOf(&batch), refusal, nil
}

// isMissingReplicas reports whether the node's last refusal was a missingReplicasError.
func (g *Guard) isMissingReplicas() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	_, missing := g.refusal.(*missingReplicasError)
	return missing
}

// stillMissingReplicas returns a refusal if the batch shows the same dataset as before, still with
// too few servers.
func (g *Guard) stillMissingReplicas(batch *redisnode.Batch) (refusal error) {
	state := redisinfo.ParseReplication(batch.Replication)
	g.mu.Lock()
	defer g.mu.Unlock()
	samePrimary := state.Role == "master" && state.Identity != "" && state.Identity == g.lastID
	if !samePrimary {
		return nil
	}
	if outdated := g.observeServers(state, batch.Servers, batch.Sent); outdated {
		return nil
	}
	return g.replicas.checkMajority(batch.Sent)
}

// extraQuarantine returns how much longer than MaxTTL the quarantine lasts on a node that has or
// had Redis replicas. This extra time covers the votes that an old primary gives after a failover.
//
// The result is usually promotionDelay, which assumes that an old primary stops voting after
// replicaGrace (10 s). But a client that does not count the servers relies on Redis to stop the old
// primary, and Redis does so only after min-replicas-max-lag. If that setting exceeds replicaGrace,
// the difference is added.
func (g *Guard) extraQuarantine() time.Duration {
	return max(g.info.cached().details.Lag-replicaGrace, 0) + promotionDelay
}

// handleAdmission processes the node's reply to an admission.
func (g *Guard) handleAdmission(
	ctx context.Context, mode string, info infoReply, state redisinfo.Replication,
	call *redisnode.Call,
) (refusal, err error) {
	if call.Err != nil {
		return g.refuse(fmt.Errorf("not usable: admission: %w", call.Err)), nil
	}
	reply, err := script.ParseAdmit(call.Reply)
	switch {
	case err != nil:
		return err, nil
	case reply.Letter == script.Unconfirmed: // a flush or an admission came between the two steps
		return g.refuse(errDatasetChanged), nil
	case reply.Letter == script.TooFewServers:
		replicas := reply.Servers - 1
		missing := replicas - state.Replicas
		g.mu.Lock()
		g.expectedID = "" // or the next request would only learn that the dataset has changed
		bySentinels := g.listing.id == state.Identity && g.listing.servers == reply.Servers
		g.mu.Unlock()
		stop := g.recount.newMissingReplicasError(replicas, missing)
		stop.bySentinels = bySentinels && !g.isCluster()
		return g.refuse(stop), nil
	case reply.Letter == script.Exists && mode == modeReadOnly:
		return g.refuse(errNeverAdmitted), nil
	case reply.Letter == script.Exists: // a precaution: no mode that writes gets this reply
		return errBadAdmission, nil
	}
	g.mu.Lock()
	if mode == modeNormal && g.isOlderDataset(state.Identity, reply) &&
		!g.isKept(info.origin, reply) {
		g.mu.Unlock()
		return g.admit(ctx, modeRenew, info)
	}
	defer g.mu.Unlock()
	return g.storeAdmission(state, reply, mode, info), nil
}

// isOlderDataset reports whether the address now leads to another dataset, which already existed at
// this client's last admission. Called with g.mu held.
//
// Suppose that the address leads to server A until 03:00, then to B, and from 04:00 to A again. A
// has lost no data, and its quarantine is long over. But A lacks the locks that B granted at
// 03:59:55, so A needs a new quarantine. The client recognizes this case by reply.Since: A's record
// was created before the client's last admission on B. A server that had just restarted would have
// a newer record.
func (g *Guard) isOlderDataset(id string, reply script.Reply) bool {
	return g.lastID != "" && g.lastID != id && reply.Since <= g.repliedAt
}

// isSuperseded reports whether the reply is older than an operator's admission that the guard has
// already stored. Called with g.mu held.
//
// Suppose that a health check finds the node in quarantine at 03:00:00.000. At 03:00:00.001, an
// operator's call of Admit ends the quarantine. The reply to the health check arrives last. If the
// guard stored that reply, the client would report a quarantine although Admit has succeeded.
func (g *Guard) isSuperseded(id string, reply script.Reply, mode string) bool {
	age := g.repliedAt - reply.Time
	overtaken := age >= 0 && age < time.Second
	admittedByOperator := g.expectedID == id && g.since != 0 && g.from == 0
	return mode == modeNormal && admittedByOperator && overtaken
}

// storeAdmission stores the reply to a successful admission. It returns a refusal if the node is
// missing Redis replicas. Called with g.mu held.
func (g *Guard) storeAdmission(
	state redisinfo.Replication, reply script.Reply, mode string, info infoReply,
) (refusal error) {
	if g.isReplacedPrimary(state, reply) {
		g.expectedID = ""
		stop := g.recount.newMissingReplicasError(reply.Servers-1, reply.Servers-1-state.Replicas)
		stop.replaced = true
		g.refusal = stop
		return g.refusal
	}
	g.contacted = true
	g.off = false
	g.limitation = limitationOf(state)
	if !g.isSuperseded(state.Identity, reply, mode) {
		g.storeDataset(state, reply, info)
	}
	if g.refusal = g.replicas.checkMajority(info.at); g.refusal != nil {
		g.expectedID = ""
		return g.refusal
	}
	g.expectedID = state.Identity
	g.admittedAt = g.now().Mono
	g.backoff.reset()
	if !g.lacksMajority() {
		g.recount.reset()
	}
	return nil
}

// storeDataset stores which dataset has replied to an admission, and when it may vote. Called with
// g.mu held.
func (g *Guard) storeDataset(state redisinfo.Replication, reply script.Reply, info infoReply) {
	votesAt := g.now().Mono
	if reply.VotesFrom != 0 {
		votesAt += max(0, g.quarantineEnd(reply.Since, reply.VotesFrom, reply.MaxTTL)-reply.Time)
	}
	g.cause = g.causeOf(state, reply, info.origin)
	r := &g.replicas
	if g.lastID != state.Identity {
		// The same Since under a new ID means that admit.lua has kept the record; see origin.
		if reply.Since == g.since {
			g.keptFrom = g.lastID
		} else {
			g.keptFrom = ""
		}
		g.previousID = state.PreviousIdentity
		g.unsynced = !info.origin.durable
		// The node was a single server, and this server was never promoted.
		firstReplica := g.lastID != "" && r.servers == 0 && state.PreviousIdentity == ""
		*r = replicaSet{recount: r.recount, trusted: r.trusted, votesAt: votesAt,
			firstReplica: firstReplica}
	}
	// For one dataset, r.votesAt never moves later, because checkHeldKeys voids all renewals before
	// that time. Suppose that a primary has voted since 02:00, and that a clock step restarts its
	// quarantine at 03:00. No failover has happened, so a key on the primary still proves that the
	// lock is held. If r.votesAt moved to the end of the new quarantine, the renewals of held locks
	// would be voided needlessly.
	r.votesAt = min(r.votesAt, votesAt)
	r.servers = reply.Servers
	g.observeServers(state, "", info.at)
	g.repliedAt = reply.Time
	g.lastID = state.Identity
	g.process = info.origin.process
	g.since = reply.Since
	g.from = reply.VotesFrom
	g.maxTTL = reply.MaxTTL
	g.commands.ObserveMaxTTL(reply.MaxTTL)
}

// refuse stores and returns the reason why the node does not vote.
func (g *Guard) refuse(refusal error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.refusal = refusal
	g.contacted = true
	return refusal
}
