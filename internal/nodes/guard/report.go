package guard

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
)

// A NodeReport describes the state of a node.
type NodeReport struct {
	redisinfo.ServerInfo
	Latency   time.Duration
	Offset    time.Duration // the node's wall clock minus the local one
	VotesFrom time.Time     // by the node's clock; zero if an operator admitted it, or with no guard
	MaxTTL    time.Duration // the largest among the node's clients; 0 if unknown, or with no guard
	GuardOff  bool
	Warnings  []string
	Err       error // why the node does not answer, or does not vote
	Reachable bool
	Joining   bool // it is in Settings.Joining; Err then says so

	// StopsAfterFailover is true if the node would not vote after a failover, because too few of
	// its Redis replicas are connected. The field is valid only if Err is nil.
	StopsAfterFailover bool
}

// ErrNotContacted is the error of a node about which nothing is known yet.
var ErrNotContacted = fault.Unreachable.New("has not answered yet")

// CachedReport is like Report, but uses the refusal that earlier handshakes have stored. If there
// is none, it uses writeErr, which is the node's error reply to the last trial write, or nil.
func (g *Guard) CachedReport(writeErr error) NodeReport {
	g.mu.Lock()
	server, status := g.info.cached(), g.state.Status()
	contacted := server.known && (status.Contacted || status.Off)
	refusal := cmp.Or(server.refusal, status.Refusal, writeErr)
	if !status.Contacted { // no admission has reported the cause
		refusal = cmp.Or(refusal, server.infoErr)
	}
	g.mu.Unlock()
	if refusal == nil && !contacted {
		return NodeReport{Err: ErrNotContacted}
	}
	return g.Report(refusal)
}

// Report returns the state of a reachable node that gave this refusal, or none. It sends nothing.
func (g *Guard) Report(refusal error) NodeReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, status := g.now(), g.state.Status()
	r := NodeReport{Reachable: true, ServerInfo: g.info.cached().details, Warnings: g.warnings(),
		GuardOff: status.Off, Err: cmp.Or(refusal, g.keyHook.refusal()), MaxTTL: status.MaxTTL}
	r.StopsAfterFailover = status.StopsAfterFailover || hasNoSpare(r.ServerInfo)
	r.Server = g.lastServer()
	r.Offset, _ = g.clock.offset(now)
	if end := status.VotesFrom; end != 0 {
		r.VotesFrom = time.Unix(0, int64(end))
		if left := end - (now.Wall + r.Offset); left > 0 && r.Err == nil {
			r.Err = g.config.NewWaitError(left, status.Cause)
		}
	}
	refuses := r.GoodReplicas < r.MinReplicas && !redisinfo.IgnoresMinReplicas(r.ServerInfo)
	// No client can admit a node that refuses writes, so that refusal is the cause.
	if (r.Err == nil || errors.Is(r.Err, fault.ErrUnused)) && refuses {
		r.Err = fmt.Errorf("not usable: it refuses writes because min-replicas-to-write is %d and"+
			" only %d of its Redis replicas answer", r.MinReplicas, r.GoodReplicas)
		r.Err = fault.TooFewReplicas.Wrap(r.Err)
	}
	if left := g.clock.quarantineLeft(now); r.Err == nil && left > 0 {
		r.Err = &dataset.WaitError{Left: left, Stepped: true}
	}
	return r
}

// hasNoSpare reports whether min-replicas-to-write would stop the node after a failover. With two
// servers and a setting of 1, the promoted server has no Redis replica, and refuses every write.
//
// hasNoSpare uses Redis's own count of replicas, because a client with DisableRestartGuard does not
// count them.
func hasNoSpare(server redisinfo.ServerInfo) bool {
	// An ordinary node has a setting of 0 and no Redis replicas, and would pass the second
	// comparison.
	return server.MinReplicas > 0 && server.GoodReplicas <= server.MinReplicas
}

// lastServer returns the address of the server that has the node's dataset. Only a
// goredis.ClusterNode reports that address, and does so even if its server turns out not to be in
// a Redis Cluster. For any other node, the result is "". Called with g.mu held.
//
// The address from the last admission is preferred. When the dataset moves to another member, an
// admission can reach that member while the cached server information still has the old address.
func (g *Guard) lastServer() string {
	server := g.info.cached()
	if _, off := g.state.Expected(); g.server != "" && !off && server.refusal == nil {
		return g.server
	}
	return server.details.Server
}

// FailureReport returns the report of a node that cannot be reached.
func (g *Guard) FailureReport(err error) NodeReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	return NodeReport{Err: err,
		FollowsSlot: g.info.cached().details.FollowsSlot, Server: g.lastServer()}
}

// WasAdmitted reports whether the guard is on, and has seen the node's admission record. If so, a
// read that finds no such record shows that the node has lost data.
func (g *Guard) WasAdmitted() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.WasAdmitted()
}

// IsInQuarantine reports whether this client is read-only, and has found that the node does not
// vote yet at a time by the node's clock.
func (g *Guard) IsInQuarantine(now time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.settings.ReadOnly && now < g.state.Status().VotesFrom
}

// IsUnadmitted reports whether this client is read-only, and has found that no other client has
// admitted the node's dataset. Any admission record on the node is then that of an earlier dataset.
func (g *Guard) IsUnadmitted() bool {
	if !g.settings.ReadOnly {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	id, _ := g.state.Expected()
	return id == "" && (g.state.IsStopped() || errors.Is(g.state.Status().Refusal, fault.ErrUnused))
}
