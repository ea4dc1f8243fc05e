package guard

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// modeCheck is the mode of recount.lua for a check that counts. Its other mode is ModeReadOnly.
const modeCheck = "check"

// redial makes a new connection to the node's address. The result reached describes the server that
// answered, and is zero if none did.
//
// The argument lacking is true if the primary lacks its majority. Only then does redial also run
// recount.lua, and set the result done if the primary has its majority now. For a primary that had
// its majority anyway, done would always be true, and would cause a needless handshake. See
// dataset.Recount.
func (g *Guard) redial(
	ctx context.Context, lacking bool,
) (reached redisinfo.ServerInfo, done bool) {
	extra := dataset.ExtraQuarantine(g.info.cached().details)
	var reply script.RecountReply
	check := func(ctx context.Context, node redisnode.Node) (err error) {
		defer redisnode.RecoverAsError(&err)
		server, err := node.Describe(ctx)
		if err != nil {
			return err
		}
		reached = server
		if lacking {
			reply, err = g.recount(ctx, node, server, modeCheck, extra)
		}
		return err
	}
	err := g.node.(redisnode.Redialer).Redial(ctx, check)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.state.Recount.ObserveCheck(g.now(), reply, err)
	return reached, reply.Letter == script.Done
}

// readOutlook reads the outlook from the node, unless it is recent. A failure leaves it as it is.
func (g *Guard) readOutlook(ctx context.Context) {
	extra := dataset.ExtraQuarantine(g.info.cached().details)
	g.mu.Lock()
	isRecent := g.state.Recount.IsRecent(g.now())
	g.mu.Unlock()
	if isRecent || !g.hasPlainAddress() {
		return
	}
	defer redisnode.RecoverAsError(new(error))
	if server, err := g.node.Describe(ctx); err == nil {
		_, _ = g.recount(ctx, g.node, server, dataset.ModeReadOnly, extra)
	}
}

// recount runs recount.lua on the argument node, and stores when or whether the stop will end. The
// argument server must be what node.Describe has just returned. If that description already rules
// out a recount, for example because the server is not a primary, recount sends no script and
// returns a zero reply.
func (g *Guard) recount(
	ctx context.Context, node redisnode.Node, server redisinfo.ServerInfo, mode string,
	extra time.Duration,
) (reply script.RecountReply, err error) {
	if server.RunID != g.info.cached().details.RunID {
		return reply, dataset.ErrAddressMoved
	}
	state := redisinfo.ParseReplication(server.Info)
	g.mu.Lock()
	counts := g.state.Recount.ObserveServer(g.now(), server, state)
	g.mu.Unlock()
	if !counts {
		return reply, nil
	}
	command := g.commands.Recount(mode, extra, state, dataset.OriginOf(server).Process)
	batch := redisnode.Batch{Calls: []redisnode.Call{{Command: command}}}
	if err := node.Exec(ctx, &batch); err != nil {
		return reply, err
	}
	if err := batch.Calls[0].Err; err != nil {
		return reply, err
	}
	reply, err = script.ParseRecount(batch.Calls[0].Reply)
	if err == nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.state.Recount.ObserveReply(g.now(), reply)
	}
	return reply, err
}

// withOutlook adds a forecast to a refusal about missing Redis replicas, and returns the result.
// The forecast says when the stop will end, or why the stop will not end by itself. Any other
// refusal is returned unchanged.
func (g *Guard) withOutlook(ctx context.Context, refusal error) error {
	stop, ok := refusal.(*dataset.MissingReplicasError)
	if !ok {
		return refusal
	}
	g.readOutlook(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.UpdateStop(g.now(), stop)
}
