package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/nodes/guard"
	"github.com/quorumlock/quorumlock/internal/nodes/guard/dataset"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// joiningReport is the state of every joining node.
var joiningReport = guard.NodeReport{Err: ErrJoining, Joining: true}

// ReportRefusal makes all reports show the error of refusal, which says why the client may take no
// lock on any node, or is nil. Call it before the group is used.
func (g *Group) ReportRefusal(refusal func() error) { g.refusal = refusal }

// withRefusal puts the client's refusal, if any, into a node's report. It replaces any other error,
// because repairing the node would not help this client.
func (g *Group) withRefusal(r guard.NodeReport) guard.NodeReport {
	if refusal := g.refusal(); refusal != nil && !r.Joining {
		r.Err = refusal
	}
	return r
}

// CachedReport returns the state of a node as earlier requests and health checks have shown it. It
// sends nothing and does not block. The report has no Latency.
func (g *Group) CachedReport(node int) guard.NodeReport {
	return g.withRefusal(g.members[node].cachedReport())
}

func (m *member) cachedReport() guard.NodeReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case m.isJoining():
		return joiningReport
	case m.closed:
		return guard.NodeReport{Err: errClosed}
	case m.breaker.failure != nil:
		return m.guard.FailureReport(m.breaker.failure)
	}
	return m.guard.CachedReport(m.writeErr)
}

// RecordCheck records a node's reply to a trial write, and returns the node's state. writeErr is
// the error reply, or nil. If the write succeeded but the node is known not to vote, RecordCheck
// asks the node again, because an operator may have admitted it. It then blocks for at most
// NodeTimeout, or until ctx ends.
func (g *Group) RecordCheck(ctx context.Context, node int, writeErr error) guard.NodeReport {
	if writeErr = g.members[node].recordTrial(writeErr); writeErr != nil {
		return g.withRefusal(guard.NodeReport{Err: writeErr, Reachable: true})
	}
	if g.members[node].cachedReport().Err != nil {
		askEach(ctx, g, 1<<node, (*member).report)
	}
	return g.CachedReport(node)
}

// Survey asks every node for its state. It blocks until all have answered, for at most NodeTimeout,
// or until ctx ends, but only briefly for a silent minority. Nodes that have not answered by then
// have an error.
func (g *Group) Survey(ctx context.Context) []guard.NodeReport {
	reports := g.SurveyVotes(ctx)
	for i := range reports {
		reports[i] = g.withRefusal(reports[i])
	}
	return reports
}

// SurveyVotes is Survey without the client's own refusal, so it shows which nodes vote for others.
func (g *Group) SurveyVotes(ctx context.Context) []guard.NodeReport {
	reports, answered := askEach(ctx, g, g.All(), (*member).report)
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

// Admit lets the given nodes vote at once. It is for an operator who knows that they lost no lock
// that is still held. It blocks until all have answered, for at most NodeTimeout, or until ctx
// ends. failed lists the nodes that could not be admitted.
//
// An admitted node restarts its fencing counters at its own clock plus MaxTTL. So for that long the
// nodes answer with different tokens, and an acquire needs an extra round. One large number for all
// nodes would avoid that, but a node that lost its data a moment later would restart below it.
func (g *Group) Admit(ctx context.Context, nodes vote.Set) (failed []NodeErr) {
	errs, answered := askEach(ctx, g, nodes, func(m *member, ctx context.Context) (error, bool) {
		m.breaker.probeIfOpen()
		return errors.Join(m.guard.EndQuarantine(ctx)), false // no node can stand in for another
	})
	for i := range errs {
		if !answered.Has(i) && nodes.Has(i) {
			errs[i] = g.TimeoutErr(i)
		}
		errs[i] = preferContextErr(ctx, errs[i])
		if nodes.Has(i) && g.members[i].isJoining() {
			errs[i] = ErrJoining
		}
		if errs[i] != nil {
			failed = append(failed, NodeErr{Node: i, Err: errs[i]})
		}
	}
	return failed
}

// TimeoutErr returns the error for a node that has not answered in time.
func (g *Group) TimeoutErr(node int) error { return g.members[node].explainTimeout(errNodeTimeout) }

// askEach calls ask concurrently for the given nodes, bypassing their queues. It returns the
// results and the nodes that answered. It blocks until all have answered, for at most NodeTimeout,
// or until ctx ends, even if an application's client ignores contexts. Once ask has reported ok for
// a majority, the other nodes get only the surveyWait. askEach skips joining nodes.
func askEach[T any](
	ctx context.Context, g *Group, nodes vote.Set, ask func(*member, context.Context) (_ T, ok bool),
) ([]T, vote.Set) {
	ctx, cancel := context.WithTimeout(ctx, g.RequestTimeout())
	defer cancel()
	all := make([]T, g.Len()) // a call may still write its element after Gather has returned
	answered, _ := g.Gather(ctx, Gathering{Nodes: nodes &^ g.Joining(), Wait: g.surveyWait,
		Detach: true, Call: func(ctx context.Context, node int) (ok bool) {
			all[node], ok = ask(g.members[node], ctx)
			return ok
		}})
	results := make([]T, g.Len())
	for node := range answered.All() {
		results[node] = all[node]
	}
	return results, answered
}

// tripsPerSurvey is how many round trips a node gets for a survey. go-redis may connect within it,
// and TCP, TLS and its own greeting take up to seven.
const tripsPerSurvey = 8

// surveyWait returns how much longer askEach waits for the pending nodes, if the majority has just
// answered after took. A node that is known to be distant gets the time that it needs.
func (g *Group) surveyWait(pending vote.Set, took time.Duration) (_ time.Duration, limited bool) {
	wait, _ := g.limits.ForMinority(took)
	for i, m := range g.members {
		if timed, ok := m.node.(redisnode.RoundTripTimer); ok && pending.Has(i) {
			wait = max(wait, tripsPerSurvey*timed.RoundTrip())
		}
	}
	return wait - took, true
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
func (m *member) report(ctx context.Context) (_ guard.NodeReport, answered bool) {
	m.guard.ForgetInfo()
	sent := time.Now()
	refusal, err := m.fullHandshake(ctx)
	latency := time.Since(sent)
	if err != nil {
		return guard.NodeReport{Latency: latency, Err: err}, false
	}
	m.sampleClock()
	sent = time.Now()
	writeErr, err := m.tryWrite(ctx)
	if err == nil {
		latency = time.Since(sent)
	}
	r := m.guard.Report(refusal)
	r.Latency = latency
	// A migration is reported first, because it is also the cause of a quarantine. Neither waiting
	// nor starting the service helps a node that refuses writes.
	isNew := errors.Is(r.Err, fault.ErrUnused) || errors.As(r.Err, new(*dataset.WaitError))
	newAndRefusesWrites := isNew && writeErr != nil
	if redisnode.IsMigrating(writeErr) || r.Err == nil || newAndRefusesWrites {
		r.Err = writeErr
	}
	return r, true
}

// sampleClock asks the node for its time, and waits for the answer. It does not queue behind an
// earlier sample, which may have been lost.
func (m *member) sampleClock() {
	done := make(chan struct{})
	m.sender.submit(&Request{command: m.commands.Time(), to: doneReceiver(done), unordered: true,
		node: int16(m.index), deadline: m.Timestamp(time.Now().Add(m.RequestTimeout()))})
	<-done
}

// A doneReceiver is closed when its one request is answered.
type doneReceiver chan struct{}

func (d doneReceiver) Receive(_ *Request, a Answer) {
	if !a.Late {
		close(d)
	}
}

// tryWrite sends a trial write, and records its result. refusal is the node's error reply, whatever
// that says: the trial is shaped like a lock, so the node would refuse a lock too.
func (m *member) tryWrite(ctx context.Context) (refusal, err error) {
	trial := redisnode.Batch{Calls: []redisnode.Call{{Command: m.commands.Writable()}}}
	if err := m.guard.Exec(ctx, &trial); err != nil {
		return nil, err
	}
	return m.recordTrial(trial.Calls[0].Err), nil
}

// recordTrial stores, reports and returns the error reply to a trial write. No mutex may be held.
func (m *member) recordTrial(refusal error) error {
	if prefix := m.settings.Prefix; redisnode.HasCode(refusal, "CROSSSLOT") {
		refusal = fmt.Errorf("not usable: it spreads keys over several shards (%w). Give the key"+
			" prefix a hash tag: set Prefix: %q", refusal, redisnode.SuggestPrefix(prefix))
		refusal = fault.Mark(refusal, fault.ErrNeedsHashTag)
	}
	if refusal == nil {
		m.acceptIfAdmitted()
	}
	m.mu.Lock()
	m.writeErr = refusal
	if refusal != nil {
		m.needsTrial.Store(true) // only a trial clears the error
	}
	m.mu.Unlock()
	if !redisnode.HasCode(refusal, "READONLY") { // the guard knows whether that is just a failover
		m.guard.ReportCheck(refusal)
	}
	return refusal
}
