package guard

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// An evictionWatch knows whether a node's server may evict keys, so that the client must keep a
// spare of each lock there; see spare.lua.
type evictionWatch struct {
	described bool // observe was called
	mayEvict  bool
}

// observe takes the server's reply to INFO, or its error. A server that denies INFO, such as
// miniredis, gets no spares. But a cache can fail the first INFO with "ERR rate limit exceeded" and
// then grant a lock, so a policy that could not be read counts as one that evicts.
//
// Once a client keeps spares on a node, it does so for good. Suppose that a lock gets its spare at
// 03:00:00, and that the policy becomes noeviction at 03:00:01. If the release left the spare, the
// name would stay taken for the clients that have not noticed the new policy yet.
func (w *evictionWatch) observe(details redisinfo.ServerInfo, err error) {
	unread := !w.described && err != nil && !redisnode.DeniesInfo(err)
	w.described = true
	w.mayEvict = w.mayEvict || details.MayEvict || unread
}

// needsSpares reports whether the scripts must use spares. A client that has only just started
// sends no INFO before it reads or frees a lock, or pauses a job. It must not miss a spare.
func (w evictionWatch) needsSpares() bool { return w.mayEvict || !w.described }

// evictions returns what is known about the server's evictions.
func (s *serverInfo) evictions() evictionWatch {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.eviction
}

// Exec is like link.Exec, and lets the scripts use spares if the server may evict keys.
func (g *Guard) Exec(ctx context.Context, batch *redisnode.Batch) error {
	batch.Spares = nil
	if g.info.evictions().needsSpares() {
		batch.Spares = g.commands.NodeKey()
	}
	return g.link.Exec(ctx, batch)
}

// SweepSpares deletes the node's expired spares, if that is due; see sweep.lua. It blocks for at
// most timeout. The next call continues a pass that has failed or has not ended.
func (g *Guard) SweepSpares(ctx context.Context, timeout time.Duration) {
	if g.settings.ReadOnly || !g.info.evictions().mayEvict {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for more := true; more && ctx.Err() == nil; {
		batch := redisnode.Batch{Calls: []redisnode.Call{{Command: g.commands.Sweep()}}}
		err := g.Exec(ctx, &batch)
		more = err == nil && batch.Calls[0].Reply == string(script.Done)
	}
}
