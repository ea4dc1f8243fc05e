package guard

import (
	"cmp"
	"context"
	"slices"

	"github.com/quorumlock/quorumlock/internal/protocol/redisinfo"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// checkHeldKeys voids the replies that rely on a held key, such as renewals, if the key does not
// prove that the lock is held. A key on the server of another node never does. For the other rules,
// see dataset.State.CheckHeldKeys.
func (g *Guard) checkHeldKeys(ctx context.Context, batch *redisnode.Batch) error {
	if !slices.ContainsFunc(batch.Calls, reliesOnHeldKey) {
		return nil
	}
	refusal, err := g.heldKeyRefusal(ctx, batch)
	if refusal = cmp.Or(refusal, err); refusal == nil {
		return nil
	}
	voidHeldKeys(batch, refusal)
	return err
}

// voidHeldKeys replaces the replies that rely on a held key with the refusal.
func voidHeldKeys(batch *redisnode.Batch, refusal error) {
	for i := range batch.Calls {
		if reliesOnHeldKey(batch.Calls[i]) {
			voidCall(&batch.Calls[i], refusal)
		}
	}
}

// heldKeyRefusal applies the rules of checkHeldKeys to the server that answered the batch. If a key
// on that server does not prove that its lock is held, refusal is the reason. err is set if the
// check itself has failed.
func (g *Guard) heldKeyRefusal(ctx context.Context, batch *redisnode.Batch) (refusal, err error) {
	seen := seenIn(batch)
	g.mu.Lock()
	j := g.state.ObserveHeldKeys(g.now(), seen)
	g.disconnect(j.Disconnect)
	g.mu.Unlock()
	if j.Refusal != nil {
		return j.Refusal, nil
	}
	if refusal, err := g.checkOwnServer(ctx, batch, seen.Identity); refusal != nil || err != nil {
		return refusal, err
	}
	if g.hasOtherNodes() && batch.SpansDatasets {
		noteServer(batch, redisinfo.UnknownServer) // it may have restarted during the batch
	}
	if g.settings.TrustReplicas {
		return nil, nil
	}
	if j.Admit {
		if refusal, err := g.admitFor(ctx, batch); refusal != nil || err != nil {
			return refusal, err
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.CheckHeldKeys(g.now()), nil
}

// reliesOnHeldKey reports whether the call succeeded because the node has the lock's key.
func reliesOnHeldKey(c redisnode.Call) bool {
	return c.Command.Script.NeedsKey && c.Err == nil && succeeded(&c)
}
