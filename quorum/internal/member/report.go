package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A NodeReport describes the state of a node.
type NodeReport struct {
	redisnode.ServerInfo
	Latency   time.Duration
	Offset    time.Duration // the node's wall clock minus the local one
	VotesFrom time.Time     // by the node's clock; zero if an operator admitted it, or with no guard
	MaxTTL    time.Duration // the largest among the node's clients; 0 if unknown, or with no guard
	GuardOff  bool
	Warnings  []string
	Err       error // why the node does not answer, or does not vote
	Reachable bool
	Joining   bool // it is in Settings.Joining; Err is then ErrJoining
}

var errNotContacted = errors.New("has not answered yet")

// joiningReport is the state of every joining node.
var joiningReport = NodeReport{Err: ErrJoining, Joining: true}

// CachedReport returns the state of a node as earlier requests and health checks have shown it. It
// sends nothing and does not block. The report has no Latency.
func (g *Group) CachedReport(node int) NodeReport {
	m := g.members[node]
	m.mu.Lock()
	defer m.mu.Unlock()
	contacted, refusal := m.guard.lastKnown()
	refusal = cmp.Or(refusal, m.writeErr)
	switch {
	case m.isJoining():
		return joiningReport
	case m.closed:
		return NodeReport{Err: errClosed}
	case m.breaker.failure != nil:
		return m.guard.failureReport(m.breaker.failure)
	case refusal == nil && !contacted:
		return NodeReport{Err: errNotContacted}
	}
	return m.guard.fillReport(NodeReport{Reachable: true}, refusal)
}

// WasAdmitted reports whether the restart guard has seen its record on a node.
func (g *Group) WasAdmitted(node int) bool {
	guard := g.members[node].guard
	guard.mu.Lock()
	defer guard.mu.Unlock()
	return guard.lastID != "" && !guard.off
}

// RecordCheck records a node's reply to a trial write, and returns the node's state. writeErr is
// the error reply, or nil. If the write succeeded but the node is known not to vote, RecordCheck
// asks the node again, because an operator may have admitted it. It then blocks for at most
// NodeTimeout, or until ctx ends.
func (g *Group) RecordCheck(ctx context.Context, node int, writeErr error) NodeReport {
	if writeErr = g.members[node].recordTrial(writeErr); writeErr != nil {
		return NodeReport{Err: writeErr, Reachable: true}
	}
	if g.CachedReport(node).Err != nil {
		askEach(ctx, g, 1<<node, (*member).report)
	}
	return g.CachedReport(node)
}

// Survey asks every node for its state. It blocks until all have answered, for at most NodeTimeout,
// or until ctx ends. Nodes that have not answered by then have an error.
func (g *Group) Survey(ctx context.Context) []NodeReport {
	reports, answered := askEach(ctx, g, 1<<len(g.members)-1, (*member).report)
	for i := range reports {
		if !answered.Has(i) {
			reports[i].Err = g.TimeoutErr(i)
		}
		reports[i].Err = preferContextErr(ctx, reports[i].Err)
		if g.members[i].isJoining() {
			reports[i] = joiningReport
		}
	}
	return reports
}

// Admit ends the quarantine of the given nodes. It blocks as Survey does. The result has one
// element for each node of the group: why the node could not be admitted, or nil.
func (g *Group) Admit(ctx context.Context, nodes vote.Set) []error {
	errs, answered := askEach(ctx, g, nodes, func(m *member, ctx context.Context) error {
		return errors.Join(m.fullHandshake(ctx, modeOperator))
	})
	for i := range errs {
		if !answered.Has(i) && nodes.Has(i) {
			errs[i] = g.TimeoutErr(i)
		}
		errs[i] = preferContextErr(ctx, errs[i])
		if nodes.Has(i) && g.members[i].isJoining() {
			errs[i] = ErrJoining
		}
	}
	return errs
}

// TimeoutErr returns the error for a node that has not answered in time.
func (g *Group) TimeoutErr(node int) error { return g.members[node].explainTimeout(errNodeTimeout) }

// askEach calls ask concurrently for the given nodes, bypassing their queues. It returns the
// results and the nodes that answered. It blocks until all have answered, for at most NodeTimeout,
// or until ctx ends, even if an application's client ignores contexts. It skips joining nodes.
func askEach[T any](
	ctx context.Context, g *Group, nodes vote.Set, ask func(*member, context.Context) T,
) ([]T, vote.Set) {
	ctx, cancel := context.WithTimeout(ctx, g.Timeout())
	defer cancel()
	var mu sync.Mutex // guards results and answered
	results, answered := make([]T, len(g.members)), vote.Set(0)
	var asking sync.WaitGroup
	for i, m := range g.members {
		if !nodes.Has(i) || m.isJoining() {
			continue
		}
		asking.Go(func() {
			result := ask(m, ctx)
			mu.Lock()
			defer mu.Unlock()
			results[i] = result
			answered |= 1 << i
		})
	}
	done := make(chan struct{})
	go func() { asking.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(results), answered
}

// preferContextErr returns the error of ctx if err is a timeout and ctx has ended, because the node
// then had no time to answer. Otherwise it returns err.
func preferContextErr(ctx context.Context, err error) error {
	if ctxErr := ctx.Err(); ctxErr != nil && IsTimeout(err) {
		return ctxErr
	}
	return err
}

// report asks the node for its state. It includes an admission, which determines when the node
// votes.
func (m *member) report(ctx context.Context) NodeReport {
	m.guard.info.invalidate()
	sent := time.Now()
	refusal, err := m.fullHandshake(ctx, modeNormal)
	r := NodeReport{Latency: time.Since(sent), Err: err, Reachable: err == nil}
	if err != nil {
		return r
	}
	m.sampleClock()
	sent = time.Now()
	writeErr, err := m.tryWrite(ctx)
	if err == nil {
		r.Latency = time.Since(sent)
	}
	r = m.guard.fillReport(r, refusal)
	// A migration is reported first, because it is also the cause of a quarantine.
	if redisnode.IsMigrating(writeErr) || r.Err == nil {
		r.Err = writeErr
	}
	return r
}

// tryWrite sends a trial write, and records its result. refusal is the node's error reply, whatever
// that says: the trial is shaped like a lock, so the node would refuse a lock too.
func (m *member) tryWrite(ctx context.Context) (refusal, err error) {
	trial := redisnode.Batch{Calls: []redisnode.Call{{Command: m.commands.Writable()}}}
	if err := m.exec(ctx, &trial); err != nil {
		return nil, err
	}
	return m.recordTrial(trial.Calls[0].Err), nil
}

// recordTrial stores and returns the error reply to a trial write, with its remedy if one is known.
func (m *member) recordTrial(refusal error) error {
	if prefix := m.settings.Prefix; hasErrorCode(refusal, []string{"CROSSSLOT"}) {
		refusal = fmt.Errorf("not voting: it spreads keys over several shards (%w). Give the key"+
			" prefix a hash tag: set Prefix: %q", refusal, redisnode.SuggestPrefix(prefix))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.writeErr = refusal; refusal != nil {
		m.needsTrial.Store(true) // only a trial clears the error
	}
	return refusal
}

// fillReport adds what the guard knows to the report of a reachable node.
func (g *guard) fillReport(r NodeReport, refusal error) NodeReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.now()
	r.ServerInfo, r.Warnings, r.GuardOff = g.info.cached().details, g.warnings(), g.off || g.noInfo
	r.Err, r.MaxTTL = refusal, g.maxTTL
	r.Server = g.lastServer()
	r.Offset, _ = g.clock.offset(now)
	if !g.off && g.from != 0 {
		end := g.quarantineEnd(g.since, g.from, g.maxTTL)
		r.VotesFrom = time.Unix(0, int64(end))
		if left := end - (now.Wall + r.Offset); left > 0 && r.Err == nil {
			r.Err = g.newWaitError(left)
		}
	}
	if r.Err == nil && r.GoodReplicas < r.MinReplicas {
		r.Err = fmt.Errorf("not voting: it refuses writes because min-replicas-to-write is %d and"+
			" only %d of its Redis replicas answer", r.MinReplicas, r.GoodReplicas)
	}
	if left := g.clock.quarantineLeft(now); r.Err == nil && left > 0 {
		r.Err = &WaitError{Left: left, Stepped: true}
	}
	return r
}

// lastServer returns the address of the server that has the node's dataset, if the node can move
// between servers. An admission can find a new server before serverInfo does. Called with g.mu
// held.
func (g *guard) lastServer() string {
	server := g.info.cached()
	if g.server != "" && !g.off && server.refusal == nil {
		return g.server
	}
	return server.details.Server
}

// lastKnown returns what earlier handshakes have shown: why the node does not vote, other than a
// quarantine, and whether any handshake has completed.
func (g *guard) lastKnown() (contacted bool, refusal error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	server := g.info.cached()
	return server.known && (g.contacted || g.off), cmp.Or(server.refusal, g.refusal)
}

// failureReport returns the report of a node that cannot be reached.
func (g *guard) failureReport(err error) NodeReport {
	g.mu.Lock()
	defer g.mu.Unlock()
	return NodeReport{Err: err, ServerInfo: redisnode.ServerInfo{
		FollowsSlot: g.info.cached().details.FollowsSlot, Server: g.lastServer()}}
}
