package goredis

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/time/rate"

	"github.com/quorumlock/quorumlock/internal/redis/redisaddr"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// replicaRole is the line of INFO that shows a replica.
const replicaRole = "role:slave"

// A failoverWatch notices when a node's connections no longer lead where its address does. After a
// planned failover the old primary keeps running as a replica, and the address moves to the new
// primary some time later. No connection breaks, so the node must reconnect by itself.
type failoverWatch struct {
	// moves counts how often another server has answered. A subscription cannot ask for INFO, so it
	// reconnects when this number changes.
	moves atomic.Int64

	demotedAt atomic.Pointer[time.Time] // when a reply last showed a demotion; nil if none has
	drops     *rate.Limiter             // of a user's connections; see needsLeadingPing

	mu            sync.Mutex // guards the fields below
	runID         string     // of the server that answered last
	reconnectedAt time.Time
}

// answeredBy records the run ID of a server that has answered, if it has one.
func (w *failoverWatch) answeredBy(runID string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if runID == "" || runID == w.runID {
		return
	}
	if w.runID != "" {
		w.moves.Add(1)
	}
	w.runID = runID
}

// mayReconnect reports true at most once per ProbeInterval, because an address may lead to a
// replica for good.
func (w *failoverWatch) mayReconnect() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.reconnectedAt) < redisnode.ProbeInterval {
		return false
	}
	w.reconnectedAt = time.Now()
	return true
}

// needsLeadingPing reports whether a pipeline must begin with a PING, because the server may be
// demoted. go-redis gives up a connection if the first reply is READONLY, or MOVED to the same
// address. Each batch would cost a connection, and in a pool its second pipeline would fail.
//
// A user's client may give up some, because only so does it leave a server whose INFO looks right.
func (n *RedisNode) needsLeadingPing() bool {
	at := n.failover.demotedAt.Load()
	if at == nil || time.Since(*at) >= maxConnectionAge {
		return false
	}
	return n.pool != nil || !n.failover.drops.Allow()
}

// showsDemotion reports whether the replies to a batch come from a replica, or from a member of a
// cluster whose address belongs to another member now.
func (n *RedisNode) showsDemotion(batch *redisnode.Batch) bool {
	for i := range batch.Calls {
		switch err := batch.Calls[i].Err; redisnode.ReplyCode(err) {
		case "READONLY", "MASTERDOWN":
			return true
		case "MOVED": // MOVED slot host:port, where an empty host means the same host
			_, target, _ := strings.Cut(strings.TrimPrefix(err.Error(), "MOVED "), " ")
			if strings.HasSuffix(redisaddr.Canonical(n.addr()), redisaddr.Canonical(target)) {
				return true
			}
		}
	}
	return strings.Contains(batch.Replication, replicaRole)
}

// leaveDemoted closes the connections to a demoted server, so that the next request connects to the
// address again. It does not block.
func (n *RedisNode) leaveDemoted() {
	n.failover.demotedAt.Store(new(time.Now()))
	switch {
	case !n.failover.mayReconnect():
	case n.pool != nil:
		n.pool.demoted()
	default:
		go n.closeConnections(context.Background(), replicaRole)
	}
}

// Leave implements Redialer.
func (n *RedisNode) Leave(ctx context.Context, identity string) {
	switch {
	case !n.failover.mayReconnect():
	case n.pool != nil:
		n.pool.demoted()
	default:
		n.closeConnections(ctx, "master_replid:"+identity)
	}
}

// closeConnections makes a user's client close the connections for pipelines whose INFO has this
// line. go-redis has no call for that. But it must close a connection on which a reply was not read
// to its end, so each connection is asked for INFO, and a reply with the line is abandoned.
//
// The hooks of that client see one error for each such connection.
func (n *RedisNode) closeConnections(ctx context.Context, line string) {
	defer func() { _ = recover() }() // the next batch reports a panic in a user's hook
	ctx, cancel := context.WithTimeout(ctx, n.connectTimeout)
	defer cancel()
	stats := n.client.PoolStats()
	connections := stats.TotalConns
	if stats.PipelineStats != nil {
		connections = stats.PipelineStats.TotalConns
	}
	for range connections {
		pipe := n.client.Pipeline()
		filter := &infoFilter{line: line}
		_ = pipe.Process(ctx, redis.NewRawWriteToCmd(ctx, filter, "info", "replication"))
		if _, err := pipe.Exec(ctx); err != nil && !errors.Is(err, errWrongServer) {
			return
		}
	}
}

var errWrongServer = errors.New("quorumlock: closing a connection that leads to a replica or to" +
	" a replaced primary")

// An infoFilter is a writer for the reply to INFO. It fails if the reply has the line.
type infoFilter struct {
	line  string
	reply strings.Builder
}

func (f *infoFilter) Write(p []byte) (int, error) {
	f.reply.Write(p)
	if strings.Contains(f.reply.String(), f.line) {
		return 0, errWrongServer
	}
	return len(p), nil
}
