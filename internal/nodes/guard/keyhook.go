package guard

import (
	"context"
	"sync/atomic"

	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

// Suppose that a go-redis hook puts "prod:" before the keys of plain commands, and misses those of
// our scripts. redsync then locks "prod:report" while we lock "report", so both win. Production and
// staging also share their locks and ticks. Making such a hook work would move the keys in the
// middle of a rolling deploy, so the node does not vote.
var errKeyHook = &fault.UnsafeError{
	Cause: "a hook of its go-redis client renames keys, but not those of locks",
	Remedy: "pass a client without that hook, and keep environments apart with Prefix; stop all" +
		" replicas for that change, because it moves the keys",
}

// A keyHook is what the guard knows about such a hook.
type keyHook struct {
	ruledOut atomic.Bool // a probe has found none, so no further probe is needed
	found    atomic.Bool // the last probe or vote has shown one
}

// refusal returns errKeyHook, or nil.
func (h *keyHook) refusal() error {
	if h.found.Load() {
		return errKeyHook
	}
	return nil
}

// probeKeyHook looks for a hook that renames keys, until a probe has ruled one out.
func (g *Guard) probeKeyHook(ctx context.Context) (refusal, err error) {
	if g.keyHook.ruledOut.Load() || g.settings.ReadOnly {
		return nil, nil
	}
	defer redisnode.RecoverAsError(&err)
	found, err := g.node.MissesScriptKeys(ctx, g.commands.Keys.Lock("ql:probe"))
	if err != nil { // as from a hook that is a circuit breaker; a later request probes again
		return g.keyHook.refusal(), nil
	}
	g.keyHook.ruledOut.Store(!found)
	return g.noteKeyHook(found), nil
}

// checkKeyHook voids the votes of a batch in which a hook has renamed the key of a plain command.
// The probe misses a hook that is added later, or that takes its prefix from a call's context.
func (g *Guard) checkKeyHook(batch *redisnode.Batch) {
	if refusal := g.noteKeyHook(batch.HookMissedKeys); refusal != nil {
		voidVotes(batch, refusal)
	}
}

// noteKeyHook records whether a hook has shown, and returns the refusal for it.
func (g *Guard) noteKeyHook(found bool) (refusal error) {
	changed := g.keyHook.found.Load() != found && g.keyHook.found.CompareAndSwap(!found, found)
	if !found {
		return nil
	}
	if changed { // if the log blocked the request, the caller would get a timeout instead of the cause
		go g.notifier.warnOfRefusal(errKeyHook)
	}
	return errKeyHook
}
