package guard

import (
	"context"

	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
)

// Most functions of the handshake return two errors. The result refusal says why the node does not
// vote. The result err says that the node could not be reached.

// HandshakeTrips is the largest number of round trips in a handshake.
const HandshakeTrips = 4

// Handshake establishes what must be known before a node votes: that the node is independent of
// the other nodes, and which dataset it has. It sends nothing if both are known.
func (g *Guard) Handshake(ctx context.Context) (refusal, err error) {
	info, refusal, err := g.describe(ctx)
	if refusal != nil || err != nil {
		return refusal, err
	}
	if id, off := g.expected(); id != "" || off {
		return nil, nil
	}
	return g.admit(ctx, dataset.ModeNormal, info)
}

// FullHandshake is like Handshake, but always runs an admission, because the dataset may have
// changed unnoticed. It also probes for a key hook, so that a health check shows one before any
// vote.
func (g *Guard) FullHandshake(ctx context.Context) (refusal, err error) {
	if refusal, err = g.fullHandshake(ctx, dataset.ModeNormal); refusal != nil || err != nil {
		return refusal, err
	}
	return g.probeKeyHook(ctx)
}

// EndQuarantine is like FullHandshake, and lets the node vote at once because an operator says so.
func (g *Guard) EndQuarantine(ctx context.Context) (refusal, err error) {
	return g.fullHandshake(ctx, dataset.ModeOperator)
}

// RestartQuarantine is like FullHandshake, and treats the node as if it had just restarted.
func (g *Guard) RestartQuarantine(ctx context.Context) (refusal, err error) {
	return g.fullHandshake(ctx, dataset.ModeRenew)
}

func (g *Guard) fullHandshake(ctx context.Context, mode string) (refusal, err error) {
	var info infoReply
	if g.info.isOld() {
		info, refusal, err = g.describeAgain(ctx)
	} else {
		info, refusal, err = g.describe(ctx)
	}
	if refusal != nil || err != nil || !g.settings.Guard {
		return refusal, err
	}
	return g.admit(ctx, mode, info)
}

// describe reads the server information if the cached one is not current.
func (g *Guard) describe(ctx context.Context) (info infoReply, refusal, err error) {
	if g.info.isCurrent() {
		return infoReply{at: g.now()}, nil, nil
	}
	return g.describeAgain(ctx)
}

// describeAgain reads the server information, whatever is cached.
func (g *Guard) describeAgain(ctx context.Context) (info infoReply, refusal, err error) {
	if info, refusal, err = g.info.refresh(ctx); err == nil {
		details := g.info.cached().details
		g.mu.Lock()
		g.state.ObserveSync(details)
		g.mu.Unlock()
		g.logWarnings()
	}
	if refusal != nil && !g.info.mayBeInFailover() {
		g.notifier.warnOfRefusal(refusal)
	}
	return info, refusal, err
}

// Reconnected makes the next handshake start over, because the address may lead to another server.
func (g *Guard) Reconnected() {
	g.info.invalidate()
	g.backoff.reset()
}

// ForgetDataset is like Reconnected, and also makes the next handshake run an admission.
func (g *Guard) ForgetDataset() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.Reconnected()
	g.state.Forget()
}

// ForgetInfo makes the next handshake read the server's information again.
func (g *Guard) ForgetInfo() { g.info.invalidate() }

// ReleaseServer lets another node have the server of this one, which is failing.
func (g *Guard) ReleaseServer() { g.info.owners.release(g.index) }
