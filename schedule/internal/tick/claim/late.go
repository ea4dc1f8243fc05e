package claim

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

// A LateClaim is the job's claim lock, held in order to resolve past ticks.
//
// Use it for one call of Start or of a Close method, and then call Release. Suppose that one
// LateClaim made two commits, and that only the second failed. The failure would add the claim's
// owner token to Abandoned. Both commits have that token, so this replica would also ignore the
// records of the successful commit.
type LateClaim struct {
	claimer *Claimer
	out     jobstore.Outcome
	ttl     time.Duration
	sentAt  time.Time
	newest  Tick
	release sync.Once
}

// An Urgency says what ClaimLate does while another claim has the lock.
type Urgency int

const (
	// CanWait gives up at once.
	CanWait Urgency = iota
	// Urgent makes ClaimLate keep trying for a few rounds. On slow nodes, the on-time claims of a
	// frequent job hold the claim lock nearly all the time. Late claims with a single try would
	// keep failing, until the nodes had pruned the missed ticks.
	Urgent
)

// ClaimLate acquires the claim lock, and returns nil if that fails. The argument newest is the
// latest of the ticks to resolve. A node votes only if that tick is due by the node's clock.
//
// A late claim raises the fencing counter like any other claim, which stops a stalled replica.
// Suppose that a replica commits 03:00, and stalls before it takes the run lock. A late claim then
// reports 03:00 as lost. When the replica resumes, it sees the raised counter, and does not start
// the run; see checkNotOvertaken.
func (c *Claimer) ClaimLate(ctx context.Context, newest Tick, urgency Urgency) *LateClaim {
	c.lateClaims.Add(1)
	for began := time.Now(); ; {
		ttl, sentAt := c.claimTTL(maxBaseTTL), time.Now()
		request := c.newRequest(newest, ttl, time.Time{})
		request.Token = c.Causes.addTo(request.Token)
		out := c.acquire(ctx, request)
		// Claim again with a longer TTL if the nodes have turned out to be slow. Suppose that the
		// TTL is 1 s, and that winning the lock has taken 600 ms. The commit needs at least another
		// 600 ms, so the lock would expire before the commit is confirmed.
		tooShort := out.Verdict == vote.Won && c.neededTTL() > ttl+ttl/2
		if out.Verdict == vote.Won && !tooShort {
			return &LateClaim{claimer: c, out: out, ttl: ttl, sentAt: sentAt, newest: newest}
		}
		out.Abandon()
		contended := out.Verdict == vote.Held || out.Verdict == vote.Split
		waitsForLock := urgency == Urgent && contended && time.Since(began) < c.neededTTL()
		again := tooShort || waitsForLock
		if !again || !c.sleep(ctx, minRetryDelay) {
			c.lateClaims.Add(-1)
			return nil
		}
	}
}

// ReadJob reads the job's records. It waits beyond readLimit only if no majority has answered.
func (l *LateClaim) ReadJob(ctx context.Context) (ledger.Snapshot, error) {
	jobs, name := l.claimer.Access.Store, l.claimer.Job
	brief, cancel := context.WithTimeout(ctx, l.readLimit())
	defer cancel()
	if r, err := jobs.ReadJob(brief, name); err == nil {
		return r, nil
	}
	return jobs.ReadJob(ctx, name)
}

// Voters returns the nodes that have granted the claim.
func (l *LateClaim) Voters() vote.Set { return l.out.Hold.Voters() }

// Start commits a tick for a late run or a further attempt, and acquires the run lock. It
// returns nil if either step fails.
func (l *LateClaim) Start(ctx context.Context, t Tick) *Grant {
	g := l.claimer.start(ctx, t, l.out, l.ttl, retryOnOverlap).grant
	if g != nil {
		g.Took = time.Since(l.sentAt)
		g.Missed = g.Attempt == 1 && !t.Waited
	}
	return g
}

// CloseMissed commits ticks, oldest first, as missed. It reports whether a majority confirmed.
func (l *LateClaim) CloseMissed(ctx context.Context, ticks []Tick) bool {
	return l.close(ctx, ticks, jobscript.StateMiss)
}

// CloseLost commits ticks, oldest first, as lost. It reports whether a majority confirmed.
func (l *LateClaim) CloseLost(ctx context.Context, ticks []Tick) bool {
	return l.close(ctx, ticks, jobscript.OutcomeLost)
}

// ClosePaused commits ticks, oldest first, as paused. It reports whether a majority confirmed.
func (l *LateClaim) ClosePaused(ctx context.Context, ticks []Tick) bool {
	if !l.close(ctx, ticks, jobscript.StatePause) {
		return false
	}
	for _, t := range ticks[max(0, len(ticks)-ledger.MaxTicks):] {
		newGrant(t, l.out).recordPaused()
	}
	return true
}

// CloseSkipped commits ticks, oldest first, as skipped. It reports whether a majority confirmed.
//
// After a success, CloseSkipped stores the ticks' run results, and releases the claim lock. It then
// passes each tick to the callback, with an error that matches ErrTickOverlap. After a failure,
// CloseSkipped stores no run result, because another replica may still start the ticks.
func (l *LateClaim) CloseSkipped(
	ctx context.Context, ticks []Tick, skipped func(at time.Time, err error),
) bool {
	if !l.close(ctx, ticks, jobscript.StateSkip) {
		return false
	}
	for _, t := range ticks[max(0, len(ticks)-ledger.MaxTicks):] {
		newGrant(t, l.out).RecordResult(jobscript.OutcomeSkip, t.At.UTC(), 0, nil)
	}
	l.Release() // skipped calls the application
	for _, t := range ticks {
		skipped(t.At, &Error{Kind: ErrTickOverlap, Job: l.claimer.Job, At: t.At,
			Detail: "it waited for a run until the next tick was due",
			Cause:  l.claimer.takenError(t, l.out.Token, jobscript.StateSkip).Cause})
	}
	return true
}

// close records that no replica will run the ticks, and reports whether a majority confirmed. It
// sends only the newest ledger.MaxTicks ticks, because a node keeps no more. The node then counts
// all earlier ticks as pruned, and a pruned tick counts as closed.
func (l *LateClaim) close(ctx context.Context, ticks []Tick, state string) bool {
	c, last := l.claimer, ticks[len(ticks)-1]
	closing := jobstore.Closing{Job: c.Job, Token: l.out.Token, Fencing: l.out.Fencing,
		Lost: state == jobscript.OutcomeLost, Paused: state == jobscript.StatePause,
		Skipped: state == jobscript.StateSkip, Grace: last.Grace, Retention: last.RecordTTL(),
		Started: l.out.Started, TTL: l.ttl}
	for _, t := range ticks[max(0, len(ticks)-ledger.MaxTicks):] {
		closing.Ticks = append(closing.Ticks, t.ID())
	}
	// If the claim lock has expired, send nothing. This replica would treat so late a commit as
	// failed, and would not report the ticks. But a node might still store the commit. The other
	// replicas would then assume that the ticks had been reported, and no replica would report
	// them.
	closed := c.Access.Engine.Validity(l.ttl, l.out.Started) > 0
	if closed {
		closed, _ = c.Access.Store.CloseTicks(ctx, closing, l.Voters())
	}
	if !closed {
		c.Abandoned.add(l.out.Token, last)
		c.recordSlowCommit(l.out)
	} else if n := len(ticks) - ledger.MaxTicks; n > 0 && !closing.Paused && !closing.Skipped {
		// Store a count of the older ticks, which were not sent. After 150 missed ticks, only the
		// newest 100 (MaxTicks) have a record, but the status page must count 150. Paused and
		// skipped ticks are not failures, so they are not counted.
		l.countUnrecorded(ticks[:n], state)
	}
	return closed
}

// countUnrecorded stores how many missed or lost ticks close did not send.
func (l *LateClaim) countUnrecorded(ticks []Tick, state string) {
	times := make([]int64, len(ticks))
	for i, t := range ticks {
		times[i] = t.ID()
	}
	interval := ticks[len(ticks)-1].Interval()
	for _, span := range ledger.UnrecordedSpans(state, l.out.Token, times) {
		l.claimer.Access.Store.WriteUnrecorded(l.claimer.Job, span, interval)
	}
}

// Release releases the claim lock. It is idempotent.
func (l *LateClaim) Release() {
	l.release.Do(func() {
		l.out.Abandon()
		l.claimer.lateClaims.Add(-1)
	})
}
