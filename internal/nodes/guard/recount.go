package guard

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/protocol/script"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// modeCheck is the mode of recount.lua for a check that counts. Its other mode is ModeReadOnly.
const modeCheck = "check"

// A recount checks a node's address on a new connection, and runs recount.lua there; see
// dataset.Recount.
type recount struct {
	*env
	node redisnode.Node
	info *serverInfo

	mu    sync.Mutex // guards state
	state dataset.Recount
}

// isPossible reports whether the node is behind a plain address.
func (r *recount) isPossible() bool {
	node, ok := r.node.(redisnode.Redialer)
	return ok && node.HasPlainAddress()
}

// check makes a new connection to the node's address. The result reached describes the server that
// answered, and is zero if none did.
//
// The argument lacking is true if the primary lacks its majority. Only then does check also run
// recount.lua, and set the result done if the primary has its majority now. For a primary that had
// its majority anyway, done would always be true, and would cause a needless handshake.
func (r *recount) check(
	ctx context.Context, lacking bool,
) (reached redisinfo.ServerInfo, done bool) {
	extra := dataset.ExtraQuarantine(r.info.cached().details)
	var reply script.RecountReply
	check := func(ctx context.Context, node redisnode.Node) (err error) {
		defer redisnode.RecoverAsError(&err)
		server, err := node.Describe(ctx)
		if err != nil {
			return err
		}
		reached = server
		if lacking {
			reply, err = r.ask(ctx, node, server, modeCheck, extra)
		}
		return err
	}
	err := r.node.(redisnode.Redialer).Redial(ctx, check)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.ObserveCheck(r.now(), reply, err)
	return reached, reply.Letter == script.Done
}

// refresh reads the outlook from the node, unless it is recent. A failure leaves it as it is.
func (r *recount) refresh(ctx context.Context) {
	extra := dataset.ExtraQuarantine(r.info.cached().details)
	if r.current().IsRecent(r.now()) || !r.isPossible() {
		return
	}
	defer redisnode.RecoverAsError(new(error))
	if server, err := r.node.Describe(ctx); err == nil {
		_, _ = r.ask(ctx, r.node, server, dataset.ModeReadOnly, extra)
	}
}

// ask runs recount.lua on the argument node, and stores in r.state when or whether the stop will
// end. The argument server must be what node.Describe has just returned. If that description
// already rules out a recount, for example because the server is not a primary, ask sends no script
// and returns a zero reply.
func (r *recount) ask(
	ctx context.Context, node redisnode.Node, server redisinfo.ServerInfo, mode string,
	extra time.Duration,
) (reply script.RecountReply, err error) {
	if server.RunID != r.info.cached().details.RunID {
		return reply, dataset.ErrAddressMoved
	}
	state := redisinfo.ParseReplication(server.Info)
	r.mu.Lock()
	counts := r.state.ObserveServer(r.now(), server, state)
	r.mu.Unlock()
	if !counts {
		return reply, nil
	}
	command := r.commands.Recount(mode, extra, state, dataset.OriginOf(server).Process)
	batch := redisnode.Batch{Calls: []redisnode.Call{{Command: command}}}
	if err := node.Exec(ctx, &batch); err != nil {
		return reply, err
	}
	if err := batch.Calls[0].Err; err != nil {
		return reply, err
	}
	reply, err = script.ParseRecount(batch.Calls[0].Reply)
	if err == nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.state.ObserveReply(r.now(), reply)
	}
	return reply, err
}

// reset forgets the last stop.
func (r *recount) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.Reset()
}

// current returns a copy of the state.
func (r *recount) current() dataset.Recount {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// withOutlook adds a forecast to a refusal about missing Redis replicas, and returns the result.
// The forecast says when the stop will end, or why the stop will not end by itself. Any other
// refusal is returned unchanged.
func (g *Guard) withOutlook(ctx context.Context, refusal error) error {
	stop, ok := refusal.(*dataset.MissingReplicasError)
	if !ok {
		return refusal
	}
	g.recount.refresh(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.UpdateStop(g.now(), stop)
}
