package guard

import (
	"cmp"
	"errors"
	"fmt"
	"time"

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
	server := g.info.cached()
	contacted := server.known && (g.contacted || g.off)
	refusal := cmp.Or(server.refusal, g.refusal, writeErr)
	if !g.contacted { // no admission has reported the cause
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
	r, now := NodeReport{Reachable: true}, g.now()
	r.ServerInfo = g.info.cached().details
	r.Warnings = g.warnings()
	r.GuardOff = g.off
	r.Err = cmp.Or(refusal, g.keyHook.refusal())
	r.MaxTTL = g.maxTTL
	r.StopsAfterFailover = g.replicas.stopsAfterFailover() || hasNoSpare(r.ServerInfo)
	r.Server = g.lastServer()
	r.Offset, _ = g.clock.offset(now)
	if !g.off && g.from != 0 {
		end := g.quarantineEnd(g.since, g.from, g.maxTTL)
		r.VotesFrom = time.Unix(0, int64(end))
		if left := end - (now.Wall + r.Offset); left > 0 && r.Err == nil {
			r.Err = g.newWaitError(left).causedBy(g.cause)
		}
	}
	refuses := r.GoodReplicas < r.MinReplicas && !redisinfo.IgnoresMinReplicas(r.ServerInfo)
	// No client can admit a node that refuses writes, so that refusal is the cause.
	if (r.Err == nil || errors.Is(r.Err, errNeverAdmitted)) && refuses {
		r.Err = fmt.Errorf("not usable: it refuses writes because min-replicas-to-write is %d and"+
			" only %d of its Redis replicas answer", r.MinReplicas, r.GoodReplicas)
		r.Err = fault.TooFewReplicas.Wrap(r.Err)
	}
	if left := g.clock.quarantineLeft(now); r.Err == nil && left > 0 {
		r.Err = &WaitError{Left: left, Stepped: true}
	}
	return r
}

// lastServer returns the address of the server that has the node's dataset. Only a
// goredis.ClusterNode reports that address, and does so even if its server turns out not to be in
// a Redis Cluster. For any other node, the result is "". Called with g.mu held.
//
// The address from the last admission is preferred. When the dataset moves to another member, an
// admission can reach that member while the cached server information still has the old address.
func (g *Guard) lastServer() string {
	server := g.info.cached()
	if g.server != "" && !g.off && server.refusal == nil {
		return g.server
	}
	return server.details.Server
}

// FailureReport returns the report of a node that cannot be reached.
func (g *Guard) FailureReport(err error) NodeReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	return NodeReport{Err: err, ServerInfo: redisinfo.ServerInfo{
		FollowsSlot: g.info.cached().details.FollowsSlot, Server: g.lastServer()}}
}

// WasAdmitted reports whether the guard is on, and has seen the node's admission record. If so, a
// read that finds no such record shows that the node has lost data.
func (g *Guard) WasAdmitted() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.lastID != "" && !g.off
}
