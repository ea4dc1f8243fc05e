package goredis

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// A ClusterNode is a Node that may be a whole Redis Cluster. All keys have one hash tag, so one
// primary has them all, and the node passes each batch to a RedisNode for that primary.
//
// A go-redis ClusterClient would not do: it sends INFO to another member than the scripts, and it
// follows ASK to a member that has only some of the keys. Safety does not depend on the route,
// because a member refuses scripts for a slot that it does not serve.
//
// Besides a failover and a move of the slot, two events start a quarantine. One is the healing of a
// partition in which some clients reached only the old primary. The other is an atomic migration of
// other slots from the primary, within 25 s after it received a slot or while it has lost all its
// Redis replicas.
type ClusterNode struct {
	redisnode.Defaults
	name   string
	router *router
	users  *redis.ClusterClient // nil unless WrapCluster created the node

	reached atomic.Pointer[RedisNode] // the server that answered last
}

// DialForPrefix is like Dial, for a client whose keys begin with prefix. If the prefix has a hash
// tag, the address may be that of any member of a Redis Cluster. The node sends no cluster command
// until the server has shown that it is such a member. own has the user's settings for rediss://,
// and may be nil.
func DialForPrefix(
	addr, prefix string, own *tls.Config, timeout, connectTimeout time.Duration,
) (redisnode.Node, error) {
	if !redisnode.HasHashTag(prefix) || redisaddr.NamesGroup(addr) {
		node, err := dialWithTLS(addr, own, timeout, connectTimeout)
		if err != nil {
			return nil, err
		}
		return node, nil
	}
	d, name, err := newNodeDialer(addr, own, timeout, connectTimeout)
	if err != nil {
		return nil, err
	}
	seed := d.node(name, d.options.Addr)
	r := newRouter(&seedDirectory{dialer: d, slot: slotOf(prefix)}, connectTimeout)
	r.primary.Store(seed)
	return &ClusterNode{name: name, router: r}, nil
}

// WrapCluster returns a node for the caller's client, which the caller still owns. The prefix must
// have a hash tag, unless one primary has all slots.
func WrapCluster(
	client *redis.ClusterClient, name, prefix string, timeout, connectTimeout time.Duration,
) *ClusterNode {
	r := newRouter(&clientDirectory{client: client, key: prefix, timeout: timeout,
		connectTimeout: connectTimeout}, connectTimeout)
	return &ClusterNode{name: name, router: r, users: client}
}

// Name returns the configured address, without the password.
func (n *ClusterNode) Name() string { return n.name }

// Exec sends the batch to the primary of the slot. If that server has lost the slot and ran none of
// the calls, Exec looks up the new primary and repeats the batch there, once.
func (n *ClusterNode) Exec(ctx context.Context, batch *redisnode.Batch) error {
	server, err := n.router.server(ctx)
	if err != nil {
		return err
	}
	if err := n.execAt(ctx, server, batch); err != nil || !allMoved(batch) {
		return err
	}
	next, err := n.router.await(ctx, server)
	if err != nil || next == server {
		return err
	}
	return n.execAt(ctx, next, batch)
}

// errOtherServer is the error of the calls of a batch that was meant for another server.
var errOtherServer = errors.New("not sent: another member of the Redis Cluster has the keys now")

// execAt sends the batch to one server, and starts a lookup if the route may be wrong.
func (n *ClusterNode) execAt(
	ctx context.Context, server *RedisNode, batch *redisnode.Batch,
) (err error) {
	batch.Server = server.addr()
	if batch.OnlyAt == "" || batch.OnlyAt == batch.Server {
		err = server.Exec(ctx, batch)
	} else {
		calls := batch.Calls
		for i := range calls {
			calls[i].Reply = ""
			calls[i].Err = errOtherServer
		}
		batch.Calls = nil
		err = server.Exec(ctx, batch)
		batch.Calls = calls
	}
	if err != nil {
		return n.failed(server, err)
	}
	if n.reached.Load() != server {
		n.reached.Store(server)
	}
	n.checkRoute(server, batch)
	return nil
}

// checkRoute starts a lookup if the replies show that server may no longer be the primary.
func (n *ClusterNode) checkRoute(server *RedisNode, batch *redisnode.Batch) {
	for i := range batch.Calls {
		switch redisnode.ReplyCode(batch.Calls[i].Err) {
		case "MOVED":
			n.router.redirected(server)
			return
		case "CLUSTERDOWN": // the server may be on the minority side of a partition
			n.router.lookUp(askOthersFirst)
			return
		case "READONLY": // a replica runs scripts for a user's client that has sent READONLY
			n.router.recheck(askPrimaryFirst)
			return
		}
	}
	if strings.Contains(batch.Replication, replicaRole) {
		n.router.recheck(askPrimaryFirst)
	}
}

// failed handles the failure of a call to server, and returns the error to report.
func (n *ClusterNode) failed(server *RedisNode, err error) error {
	if n.router.primary.Load() != server { // the router has closed its connections
		return &redisnode.StaleError{Err: err}
	}
	n.router.recheck(askOthersFirst)
	return n.explainAt(server, err)
}

// allMoved reports whether the batch has calls, and the server redirected all of them.
func allMoved(batch *redisnode.Batch) bool {
	for i := range batch.Calls {
		if redisnode.ReplyCode(batch.Calls[i].Err) != "MOVED" {
			return false
		}
	}
	return len(batch.Calls) > 0
}

// Describe describes the primary of the slot. It first looks up that primary if the server turns
// out to be a member of a cluster, or a replica in one.
func (n *ClusterNode) Describe(ctx context.Context) (redisinfo.ServerInfo, error) {
	server, err := n.router.server(ctx)
	if err != nil {
		return redisinfo.ServerInfo{}, err
	}
	info, err := n.describeAt(ctx, server)
	if err != nil || !info.Cluster {
		return info, err
	}
	if n.router.located.Load() && n.router.primary.Load() == server && info.Role != "slave" {
		n.router.refreshIfOld()
		return info, nil
	}
	n.router.redirected(server)
	next, err := n.router.await(ctx, server)
	if err != nil {
		return redisinfo.ServerInfo{}, err
	}
	if next == server {
		return info, nil
	}
	return n.describeAt(ctx, next)
}

func (n *ClusterNode) describeAt(
	ctx context.Context, server *RedisNode,
) (redisinfo.ServerInfo, error) {
	info, err := server.Describe(ctx)
	if err != nil && !redisnode.IsErrorReply(err) {
		return info, n.failed(server, err)
	}
	n.reached.Store(server)
	info.Server = server.addr()
	info.FollowsSlot = info.Cluster
	return info, err
}

// Fresh reports whether the node has made a connection or moved to another server since the
// previous call of Fresh.
func (n *ClusterNode) Fresh() bool {
	r := n.router
	moved := r.moved.Load() && r.moved.Swap(false)
	server := r.primary.Load()
	connected := server != nil && server.Fresh()
	return connected || moved
}

// Connecting returns an error while the node is waiting for its first connection to the primary,
// and nil otherwise.
func (n *ClusterNode) Connecting() error {
	if server := n.router.primary.Load(); server != nil {
		return server.Connecting()
	}
	return nil
}

// Overdue implements Node.
func (n *ClusterNode) Overdue(sentAt time.Time) {
	if server := n.router.primary.Load(); server != nil {
		server.Overdue(sentAt)
	}
}

// TakeConnectErr implements Node.
func (n *ClusterNode) TakeConnectErr() error {
	if server := n.router.primary.Load(); server != nil {
		return server.TakeConnectErr()
	}
	return nil
}

// Listen opens a subscription that moves with the slot.
func (n *ClusterNode) Listen(onEvent func(redisnode.Event)) redisnode.Listener {
	return n.router.listen(onEvent)
}

// WithClient runs command with a client that serves keys in any slot, for other users of the node.
// It runs command again if the first run shows that the server is a member of a cluster.
func (n *ClusterNode) WithClient(command func(redis.UniversalClient) error) error {
	r := n.router
	if server := r.primary.Load(); server != nil && !r.isCluster.Load() {
		err := command(server.client)
		replaced := errors.Is(err, redis.ErrClosed) && r.primary.Load() != server
		if redisnode.ReplyCode(err) != "MOVED" && !replaced {
			return err
		}
		r.redirected(server)
	}
	return command(r.directory.clusterClient())
}

// Close closes the connections that the node has made. A user's client stays open.
func (n *ClusterNode) Close() error { return n.router.close() }

func (n *ClusterNode) String() string { return fmt.Sprintf("redis node %s", n.name) }
