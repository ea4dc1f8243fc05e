package elector

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/hook/takeover"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// idleCheckInterval is how often an idleWarner looks at the calls. It reads from the nodes only on
// a standby, and only if a job was due.
const idleCheckInterval = 10 * time.Second

// An idleWarner warns on a standby if the leader starts no job while jobs are due, and then asks
// for the lease. It gives a takeover.IdleWatch the calls of gocron and the leader's marks.
type idleWarner struct {
	elector *Elector
	// hasJobs says that a call had a context that can end, as all of gocron's have. A health check
	// with context.Background must not win the lease for a process without jobs.
	hasJobs atomic.Bool

	mu    sync.Mutex // guards watch
	watch *takeover.IdleWatch
}

func newIdleWarner(e *Elector) *idleWarner {
	watch := takeover.NewIdleWatch(e.access.Nodes.Len(), e.guard, e.access.Clock.Now().Wall)
	return &idleWarner{elector: e, watch: watch}
}

// noteCall records a call of gocron. Only the context identifies the job.
func (w *idleWarner) noteCall(ctx context.Context, asked time.Duration) {
	if ctx.Done() != nil {
		w.hasJobs.Store(true)
	}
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
		if report := w.check(ctx, seen, now); report != nil {
			w.warn(report)
		}
		// handOver misses the calls that do not wait, such as an interval's.
		if w.hasJobs.Load() && w.standing(seen) != nil {
			e.askForLease(ctx)
		}
	}
}

// check compares the calls with the marks, and returns a report or nil. Calls without a quorum do
// not count: a full Redis renews the lease but refuses each tick, which is not the leader's fault.
func (w *idleWarner) check(
	ctx context.Context, seen []takeover.Node, now time.Duration,
) *takeover.IdleReport {
	refused := w.lacksMark(seen, now) && !w.elector.hasQuorum(ctx)
	w.mu.Lock()
	defer w.mu.Unlock()
	if refused {
		w.watch.Discard()
	}
	return w.watch.Learn(seen, now)
}

func (w *idleWarner) lacksMark(seen []takeover.Node, now time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.watch.LacksMark(seen, now)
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

// standing is takeover.IdleWatch.Standing.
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
			" the lease; a standby does not pass RunNow to the leader")
}

// hasQuorum reports whether a majority of the nodes votes. It blocks like Store.CheckNode.
func (e *Elector) hasQuorum(ctx context.Context) bool {
	var votes atomic.Int32
	var checks sync.WaitGroup
	for i := range e.access.Nodes.Len() {
		checks.Go(func() {
			report := e.access.Store.CheckNode(ctx, i)
			if report.Err == nil {
				votes.Add(1)
			}
		})
	}
	checks.Wait()
	return int(votes.Load()) >= e.access.Nodes.Quorum()
}

// readMarks returns what each node that answers has stored about the election.
func (e *Elector) readMarks(ctx context.Context) []takeover.Node {
	return nodesOf(e.access.Store.LastTicks(ctx, e.lease))
}

func nodesOf(marks []jobstore.LastTick) (seen []takeover.Node) {
	for _, last := range marks {
		seen = append(seen, takeover.Node(last))
	}
	return seen
}
