package elector

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/takeover"
)

// idleCheckInterval is how often an idleWarner looks at the calls. It reads from the nodes only on
// a standby, and only if a job was due.
const idleCheckInterval = 10 * time.Second

// An idleWarner warns on a standby if the leader starts no job while jobs are due. It gives a
// takeover.IdleWatch the calls of gocron and the leader's marks.
type idleWarner struct {
	elector *Elector

	mu    sync.Mutex // guards watch
	watch *takeover.IdleWatch
}

func newIdleWarner(e *Elector) *idleWarner {
	watch := takeover.NewIdleWatch(e.access.Engine.Nodes(), e.guard, e.access.Clock.Now().Wall)
	return &idleWarner{elector: e, watch: watch}
}

// noteCall records a call of gocron. Only the context identifies the job.
func (w *idleWarner) noteCall(ctx context.Context, asked time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	isNew := w.watch.Ask(ctx.Done(), asked)
	if isNew {
		context.AfterFunc(ctx, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.watch.Forget(ctx.Done())
		})
	}
}

// run checks the calls until ctx ends or the client is closed.
func (w *idleWarner) run(ctx context.Context) {
	e := w.elector
	for e.sleep(ctx, idleCheckInterval) {
		now := e.access.Clock.Now().Wall
		if !w.needsRead(now) {
			continue
		}
		seen := e.readMarks(ctx)
		w.mu.Lock()
		report := w.watch.Learn(seen, now)
		w.mu.Unlock()
		if report != nil {
			w.warn(report)
		}
	}
}

// needsRead reports whether to read the marks. On the leader, it discards the calls.
func (w *idleWarner) needsRead(now time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.elector.currentTerm() != nil {
		w.watch.Discard()
	}
	return w.watch.NeedsRead(now)
}

// standing returns the report of the last warning, if it is still true of the given marks.
func (w *idleWarner) standing(seen []takeover.Node) *takeover.IdleReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watch.Standing(seen)
}

// warn states only what the marks prove. It does not say that a tick was lost, because a standby
// cannot see the cause: gocron shows an Elector neither the options of a job nor the end of a run.
func (w *idleWarner) warn(r *takeover.IdleReport) {
	w.elector.access.Logger.Warn(
		"schedule: the leader's scheduler has started no job when one was due here",
		"name", w.elector.name, "leader", safetext.Text(vote.Identity(r.Leader)),
		"since", time.Unix(0, int64(r.Since)).UTC(), "until", time.Unix(0, int64(r.Until)).UTC(),
		"advice", "no action is needed if the leader has used up WithLimitedRuns, or waits for a"+
			" long run, as in singleton mode or with WithIntervalFromCompletion; otherwise check"+
			" that the leader has called Start and has the same jobs; StopJobs does not give up"+
			" the lease; RunNow does nothing on a standby")
}

// readMarks returns what each node that answers has stored about the election.
func (e *Elector) readMarks(ctx context.Context) []takeover.Node {
	return nodesOf(e.access.Engine.LastTicks(ctx, e.lease))
}

func nodesOf(marks []quorum.LastTick) (seen []takeover.Node) {
	for _, last := range marks {
		seen = append(seen, takeover.Node(last))
	}
	return seen
}
