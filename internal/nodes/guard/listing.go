package guard

import (
	"context"
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// This file counts the servers that a node's sentinels or its cluster list.
//
// Suppose that a primary is cut off at 03:00:00, and that the other side promotes a Redis replica.
// At 03:00:20 the old primary restarts empty, and so loses its recorded number of servers. The
// sentinel on its side still names it. Without min-replicas-to-write it looks like a single server,
// and both primaries would vote. Only the list shows that the old primary has no majority.

// listingInterval is the shortest time between two requests for the list of one dataset.
const listingInterval = 5 * time.Second

// A client that cannot read the list is refused as soon as it sees a Redis replica. After the loss
// it would be too late: a new client could not tell the old primary from a single server.
var (
	errOwnFailoverClient = unlistedError("your own go-redis client does not show them",
		"name the Sentinel group in Config.Addrs instead of passing your own client")
	errSentinelDenies = unlistedError("the sentinels deny SENTINEL MASTER",
		"allow that command for the sentinels' user (+sentinel|master)")
	errClusterDenies = unlistedError("it denies CLUSTER NODES",
		"allow that command for this Redis user (+cluster|nodes)")
)

func unlistedError(cause, remedy string) error {
	return &fault.UnsafeError{
		Cause:  "it can fail over, and its servers cannot be counted, because " + cause,
		Remedy: remedy + ", or set min-replicas-to-write; see docs/failovers.md#min-replicas-to-write",
	}
}

// A listing is the result of a request for the list.
type listing struct {
	id       string // the dataset for which it was read
	at       clock.Reading
	servers  int   // see listedServers
	obstacle error // why the client cannot read the list
}

// listedServers returns the least number of servers that admit.lua must assume if the dataset is
// new. That number is 0 for a single server, and for a node that needs no list.
func (g *Guard) listedServers(
	ctx context.Context, state redisinfo.Replication,
) (servers int, refusal, err error) {
	g.mu.Lock()
	g.sawReplica = g.sawReplica || state.Replicas > 0 || g.replicas.servers > 1
	g.sawCount = g.sawCount || g.replicas.servers > 1
	sawReplica, list, counted := g.sawReplica, g.listing, g.replicas.servers
	wasListed := list.id == state.Identity
	isAdmitted := wasListed && g.expectedID == state.Identity
	g.mu.Unlock()
	switch {
	case !g.needsListing(state):
		list = listing{}
	case isAdmitted && (list.obstacle == nil || !sawReplica):
		return counted, nil, nil // a health check sends no request; the number matters after a flush
	case !wasListed || g.now().Since(list.at) >= listingInterval:
		if list, refusal, err = g.readListing(ctx, state.Identity); refusal != nil || err != nil {
			return 0, refusal, err
		}
	}
	if sawReplica && list.obstacle != nil {
		forgotten, err := g.forgetRemovedReplicas(ctx, state)
		if err != nil {
			return 0, nil, err
		}
		sawReplica = !forgotten
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.listing = list
	if list.obstacle != nil && sawReplica {
		g.expectedID = "" // or the votes of a node that was admitted earlier would still count
		return 0, list.obstacle, nil
	}
	return list.servers, nil, nil
}

// forgetRemovedReplicas reports whether an operator has confirmed that the Redis replicas are gone.
// The node is then a single server again, which needs no list.
//
// Suppose that both Redis replicas fail at 03:00, and that the operator lowers
// min-replicas-to-write to 0 and runs admit. New clients vote, and this one must too. If ql:node
// never counted those servers, the operator's admission may be older than they are.
func (g *Guard) forgetRemovedReplicas(
	ctx context.Context, state redisinfo.Replication,
) (bool, error) {
	g.mu.Lock()
	sawCount := g.sawCount
	g.mu.Unlock()
	if !sawCount || state.Replicas > 0 {
		return false, nil
	}
	batch, err := g.sendAdmission(ctx, "", g.admission(modeReadOnly, state, infoReply{}))
	if err != nil {
		return false, err
	}
	reply, err := script.ParseAdmit(batch.Calls[0].Reply)
	sameDataset := redisinfo.ParseReplication(batch.Replication).Identity == state.Identity
	byOperator := err == nil && reply.Since != 0 && reply.VotesFrom == 0
	if !sameDataset || !byOperator || reply.Servers > 1 {
		return false, nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sawReplica, g.sawCount = false, false
	g.replicas.servers = reply.Servers
	return true, nil
}

// needsListing reports whether the node can fail over by itself, and nothing else stops an old
// primary. Without master_replid, the client counts no Redis replicas.
func (g *Guard) needsListing(state redisinfo.Replication) bool {
	if state.NeedsReplicas || state.NoReplID || g.settings.TrustReplicas {
		return false
	}
	redialer, ok := g.node.(redisnode.Redialer)
	return g.isCluster() || (ok && !redialer.HasPlainAddress())
}

func (g *Guard) isCluster() bool { return g.info.cached().details.FollowsSlot }

// readListing asks the cluster or a sentinel for the servers of the dataset with this ID.
func (g *Guard) readListing(ctx context.Context, id string) (list listing, refusal, err error) {
	list = listing{id: id, at: g.now()}
	if g.isCluster() {
		return g.readClusterListing(ctx, list)
	}
	servers, err := g.node.CountServers(ctx)
	switch {
	case errors.Is(err, redisnode.ErrOwnFailoverClient):
		list.obstacle = errOwnFailoverClient
	case errors.Is(err, redisnode.ErrListDenied):
		list.obstacle = errSentinelDenies
	case err != nil:
		return list, nil, redisnode.AsTimeout(err)
	case servers > 1:
		list.servers = servers
	}
	return list, nil, nil
}

// readClusterListing completes a listing from CLUSTER NODES.
func (g *Guard) readClusterListing(
	ctx context.Context, list listing,
) (_ listing, refusal, err error) {
	batch := redisnode.Batch{WantMembers: true, WantReplication: true}
	if err := g.Exec(ctx, &batch); err != nil {
		return list, nil, err
	}
	state := redisinfo.ParseReplication(batch.Replication)
	if state.Identity != list.id || state.Role != "master" {
		return list, errDatasetChanged, nil
	}
	members, ok := redisinfo.ParseMembers(batch.Members)
	switch {
	case !ok:
		list.obstacle = errClusterDenies
	// A promoted server lists the old primary as one without slots, and not as its Redis replica.
	// The number 1 lets it vote alone, but only when the old primary has stopped voting.
	case members.Replicas > 0 || members.SlotlessPrimary:
		list.servers = members.Servers()
	}
	return list, nil, nil
}
