package quorum

import (
	"context"
	"time"
)

// Swap replaces the owner token from by the token to, on a majority of all nodes. It asks only the
// voters: a key elsewhere does not prove that the node remembers (protocol review, P1). It blocks
// until the outcome is decided.
//
// If it fails, what was swapped is swapped back, so that the handle can be tried again. If it
// succeeds, keys with the old token on other nodes are freed in the background.
func (e *Engine) Swap(
	ctx context.Context, name, from, to string, ttl, oldTTL time.Duration, voters Set,
) Extension {
	rest := Set(1<<len(e.nodes)-1) &^ voters
	p := &round{engine: e, question: askExtend}
	x := Extension{Started: e.settings.Clock.Now()}
	x.Err = p.ask(ctx, e.commands.Swap(name, from, to, ttl), voters, rest, e.messageTimeout(ttl))
	if x.Err == nil {
		x.Tally, x.Errs = p.sum()
		x.Verdict = DecideHold(x.Tally, e.Quorum())
	}
	if x.Verdict != HoldKept {
		x.Holder, x.Remaining = p.rival()
		message := e.commands.Swap(name, to, from, time.Millisecond)
		back := &round{engine: e, question: askBack, decided: func(*round) {}}
		until := time.Now().Add(ttl)
		back.complete = func(*round) {
			unsure := p.silent()
			for i := range back.answers {
				if asked := !rest.Has(i); asked && (unsure.Has(i) || back.answers[i].err != nil) {
					e.group.RetryRelease(i, message, until, unsure.Has(i), nil)
				}
			}
		}
		back.send(message, voters, 0, e.settings.NodeTimeout)
		return x
	}
	swapped := p.voters()
	x.Hold = &Hold{engine: e, name: name, token: to, ttl: max(ttl, oldTTL),
		touched: voters, unanswered: voters &^ swapped, voters: swapped}
	// Also on voters that have not answered: behind a swap that still comes it finds nothing of
	// from's.
	rest |= voters &^ swapped
	e.Release(Keys{Name: name, Token: from, TTL: ttl, Nodes: rest}, rest)
	if ttl < oldTTL {
		// A swap shortens no key, because the handle may be needed again. From now on they end with
		// this TTL, should we die. It counts from when a node is told, so whatever prolonged the lock
		// there before did not promise more.
		e.Release(Keys{Name: name, Token: to, TTL: oldTTL, Nodes: voters, Keep: ttl, Silent: true},
			voters&^swapped)
	}
	return x
}
