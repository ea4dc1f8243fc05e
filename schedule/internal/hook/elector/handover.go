package elector

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
	"github.com/quorumlock/quorumlock/quorum"
)

// handOver moves the lease from a leader that was never used to a standby whose call waits. It
// returns when ctx ends or the client is closed.
//
// Suppose that a web process and a worker share the code that creates the Elector, but that only
// the worker starts gocron. If the web process won the election, no tick would ever run. But a good
// leader looks the same before its first tick, so only a standby knows that a tick is due. The
// worker asks for the lease by 03:00:03, and the web process resigns by 03:00:07.
//
// A standby that asks has been used, so it never resigns for another, and the lease cannot go round
// for ever. A used leader keeps its lease even if it starts nothing: gocron does not show the end of
// a run, so a singleton could overlap itself on the next leader.
func (e *Elector) handOver(ctx context.Context) {
	// A call must outlast the handover. Suppose that a standby is 6 s ahead, and waits only 2 s. If
	// the leader resigned at 02:59:57, the tick of 03:00:00 would run nowhere.
	waitsLongEnough := e.waits != nil && e.waits.limit >= e.ttl
	for e.sleep(ctx, e.ttl/3) {
		if t := e.unusedTerm(); t != nil && e.isAskedForLease(ctx) {
			e.giveWay(ctx, t)
		}
		if waitsLongEnough && e.waits.awaitsLeader() {
			e.askForLease(ctx)
		}
	}
}

// askForLease stores a request, as a lock that is left to expire. It outlasts a pause of handOver.
// The lock guards nothing, so all bids have one owner token, and each prolongs the request.
func (e *Elector) askForLease(ctx context.Context) {
	e.access.Engine.Acquire(ctx, quorum.Claim{Name: keyspace.Wanted + e.name, Token: e.requester,
		TTL: e.ttl / 2, Deadline: time.Now().Add(e.ttl / 3)})
}

// isAskedForLease reports whether a majority of the nodes has the request of a standby.
func (e *Elector) isAskedForLease(ctx context.Context) bool {
	seen, _ := e.access.Engine.Inspect(ctx, keyspace.Wanted+e.name)
	_, nodes, _ := quorum.Strongest(seen)
	return nodes >= e.access.Nodes.Quorum()
}

// giveWay ends a term, unless the Elector has been used meanwhile.
//
// The check and the end of the term are one step. Otherwise a first tick could start between them,
// and its mark would keep the next leader from starting the other ticks of that second.
func (e *Elector) giveWay(ctx context.Context, t *term) {
	e.mu.Lock()
	isUnused := !e.used
	t.givenUp = isUnused
	e.mu.Unlock()
	if !isUnused {
		return
	}
	_ = t.end(ctx) // the term ends even if the nodes do not confirm the release
	e.access.Logger.Info("schedule: stepped down, because a job is due on another replica, and none"+
		" has ever been due here", "name", e.name)
}

// unusedTerm returns the current term, or nil once the Elector has been used.
func (e *Elector) unusedTerm() *term {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.used {
		return nil
	}
	return e.validTerm()
}

// useTerm is currentTerm for work that begins. If there is a term, the Elector is used from now on.
func (e *Elector) useTerm() *term {
	e.mu.Lock()
	defer e.mu.Unlock()
	t := e.validTerm()
	e.used = e.used || t != nil
	return t
}

// noteUse records a call of IsLeader.
func (e *Elector) noteUse() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.used = true
}
