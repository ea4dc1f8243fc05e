package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/script"
)

// An infoSeen is an answer to INFO, and when it was asked for. It is good for an admission that is
// sent at once. The zero value stands for none.
type infoSeen struct {
	text string
	err  error
	at   clock.Reading
}

func infoOf(b *Batch) infoSeen { return infoSeen{b.Replication, b.ReplicationErr, b.Sent} }

// admit settles from when the node votes. It goes by the memory that INFO has just shown, and asks
// for INFO if there is none. The refusal is why the node will give no vote now; err that it could
// not be asked.
func (s *sender) admit(ctx context.Context, mode string, seen infoSeen) (refusal, err error) {
	defer s.greet()
	if s.engine.set.LookOnly && mode != "vote" {
		mode = "see"
	}
	for range 3 { // the memory may change meanwhile
		state := redisnode.ReadReplication(seen.text)
		if state.Identity == "" && seen.err == nil {
			look, few := Batch{WantReplication: true}, mode == "" && s.isFew()
			if few {
				look.Record = s.engine.nodeKey
			}
			if err := s.exec(ctx, &look); err != nil {
				return nil, err
			}
			seen = infoOf(&look)
			state = redisnode.ReadReplication(seen.text)
			if few {
				if refusal := s.stillFew(state, look.Servers, seen.at); refusal != nil {
					return refusal, nil
				}
			}
		}
		switch {
		case seen.err != nil:
			return s.withoutInfo(ctx, seen.err)
		case state.Role != "master":
			return s.refuses(errNotPrimary), nil
		case state.Identity == "":
			return s.refuses(errNoIdentity), nil
		}
		batch := Batch{WantReplication: true,
			Calls: []Call{{Command: s.engine.admitMessage(s.lag(), mode, state)}}}
		if err := s.exec(ctx, &batch); err != nil {
			return nil, err
		}
		if redisnode.ReadReplication(batch.Replication).Identity == state.Identity {
			return s.admitted(ctx, mode, seen, state, &batch.Calls[0])
		}
		seen = infoOf(&batch)
	}
	return s.refuses(errMemoryChanged), nil
}

// isFew reports whether the node last gave no vote because too few of its servers were there.
func (s *sender) isFew() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, few := s.guard.refusal.(*fewError)
	return few
}

// stillFew returns the refusal of such a node if INFO and the record show the same as before: too few
// servers, and the same memory. Then there is nothing to admit.
func (s *sender) stillFew(state redisnode.Replication, record string, at clock.Reading) (refusal error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	g := &s.guard
	if state.Role != "master" || state.Identity == "" || state.Identity != g.last ||
		g.crowd.see(state, record, at) {
		return nil
	}
	return g.crowd.speaks(at)
}

// admitted takes in the answer to an admission.
func (s *sender) admitted(
	ctx context.Context, mode string, seen infoSeen, state redisnode.Replication, call *Call,
) (refusal, err error) {
	if call.Err != nil {
		return s.refuses(fmt.Errorf("gives no vote: admission: %w", call.Err)), nil
	}
	reply, err := script.ParseAdmit(call.Reply)
	switch {
	case err != nil:
		return err, nil
	case reply.Letter == script.Few:
		return s.refuses(&fewError{reply.Servers - 1, reply.Servers - 1 - state.Replicas}), nil
	case reply.Letter == script.Exists && mode == "see":
		return s.refuses(errNeverAsked), nil
	case reply.Letter == script.Exists:
		return errBadAdmission, nil
	}
	s.mu.Lock()
	if mode == "" && s.guard.wentBack(state.Identity, reply) {
		s.mu.Unlock()
		return s.admit(ctx, "renew", seen)
	}
	defer s.mu.Unlock()
	return s.guard.take(state, reply, mode, seen.at, s.engine), nil
}

// refuses notes why the node gives no vote.
func (s *sender) refuses(refusal error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.guard.refusal, s.guard.met = refusal, true
	return refusal
}

// take takes in the answer to an admission, and says why the node gives no vote all the same.
func (g *guard) take(
	state redisnode.Replication, reply script.Reply, mode string, at clock.Reading, e *Engine,
) (refusal error) {
	g.met = true
	if !g.overtaken(state.Identity, reply, mode) {
		votes := e.set.Clock.Now().Mono
		if reply.From != 0 {
			from := votesFrom(reply.Since, reply.From, reply.MaxTTL) + e.later(reply.MaxTTL)
			votes += max(0, from-reply.Time)
		}
		c := &g.crowd
		if g.last != state.Identity {
			first := g.last != "" && c.servers == 0 && state.Former == ""
			*c = crowd{trusted: c.trusted, votes: votes, first: first}
		}
		c.votes = min(c.votes, votes) // if the wait of a memory begins anew, its keys are still those
		c.servers = reply.Servers
		c.see(state, "", at)
		g.told, g.last = reply.Time, state.Identity
		g.since, g.from, g.max = reply.Since, reply.From, reply.MaxTTL
		e.noteMaxTTL(reply.MaxTTL)
	}
	if g.refusal = g.crowd.speaks(at); g.refusal != nil {
		g.identity = "" // ask anew
		return g.refusal
	}
	g.identity, g.rest = state.Identity, rest{}
	return nil
}

var errBadAdmission = errors.New("answered nonsense to an admission")

// withoutInfo decides about a node whose INFO fails. If the node refuses INFO or does not know it,
// and always did, it has no guard: no client can have left a record there. In all other cases it
// gives no vote.
func (s *sender) withoutInfo(ctx context.Context, cause error) (refusal, err error) {
	refusal = fmt.Errorf("gives no vote: INFO: %w", cause)
	s.mu.Lock()
	met, off := s.guard.met, s.guard.off
	if !off {
		s.guard.refusal = refusal
	}
	s.mu.Unlock()
	if off { // another first contact was faster
		return nil, nil
	}
	if met || !isRefused(cause) {
		return refusal, nil
	}
	batch := Batch{Calls: []Call{{Command: s.engine.admitMessage(0, "look", redisnode.Replication{})}}}
	if err := s.exec(ctx, &batch); err != nil {
		return nil, err
	}
	reply, parseErr := script.ParseAdmit(batch.Calls[0].Reply)
	if batch.Calls[0].Err != nil || parseErr != nil || reply.Letter != script.Exists ||
		reply.Register != 0 {
		return refusal, nil
	}
	s.mu.Lock()
	s.guard.off, s.guard.met, s.guard.refusal = true, true, nil
	s.mu.Unlock()
	s.engine.warnOnce(s.index, warnGuardOff)
	return nil, nil
}

// warnGuardOff is what an operator should know of a node without INFO.
const warnGuardOff = "refuses INFO, so the restart guard is off: if it restarts while a lock is held," +
	" two may hold that lock. Nor can it be checked whether it is independent of the other nodes"

// isRefused reports whether a command is not to be had on a node: unknown there, or not allowed.
// miniredis says that its INFO has no such section, without an error code.
func isRefused(err error) bool {
	text := err.Error()
	return strings.HasPrefix(text, "NOPERM") || strings.HasPrefix(text, "ERR") ||
		strings.HasSuffix(text, "is not supported")
}

// lag is how much longer than MaxTTL a node waits that has or had replicas. Clients that do not
// count the servers rely on min-replicas-max-lag instead.
func (s *sender) lag() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.facts.Lag-servedFor, 0) + promotedWaits
}
