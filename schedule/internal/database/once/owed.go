package once

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule/internal/errtext"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// MaxOwed is how many owed ticks of a job are counted.
const MaxOwed = jobscript.MaxCounted

// Owed describes the due ticks that have not committed, as far as this replica knows. It is zero if
// there are none. See schedule.JobInfo.
type Owed struct {
	Oldest, Due  time.Time
	Ticks        int
	Error, Cause string
	Attempts     int // how many attempts of the oldest have failed
}

// A problem is the last reason why a tick has not committed.
type problem struct {
	at          time.Time
	cause, text string
}

// A count is the number of ticks from first to before next.
type count struct {
	first, next time.Time
	ticks       int
}

// extend adds the ticks that are due at now, up to a limit.
func (n *count) extend(p plan, now time.Time, limit int) {
	for ; n.ticks < limit && !p.due(n.next).After(now); n.ticks++ {
		n.next = p.after(n.next)
	}
}

func (j *Job) noteProblem(at time.Time, cause, text string) {
	text = safetext.Shorten(errtext.OnlyHosts(text), 2*claim.MaxErrorLen)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.problem = problem{at, cause, text}
}

// Owed returns what the job owes according to the copy. It does not block.
func (j *Job) Owed() Owed {
	if j.driver.started.Load() == nil {
		return Owed{}
	}
	c, _ := j.checkpoint()
	p, now := j.plan(), j.now()
	oldest := p.oldest(c)
	if p.due(oldest).After(now) {
		return Owed{}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	n := &j.counted
	if !n.first.Equal(oldest) {
		*n = count{first: oldest, next: oldest}
	}
	n.extend(p, now, MaxOwed)
	owed := Owed{Oldest: oldest, Due: p.due(oldest), Ticks: n.ticks}
	// The attempts and the problem may be those of a tick that has since committed.
	if j.tried.at.Equal(oldest) {
		owed.Attempts = j.tried.count
	}
	if err := j.driver.loads.failure.Load(); err != nil {
		owed.Cause = ledger.OwedByDatabase
		owed.Error = "cannot load the checkpoint: " + errtext.OnlyHosts((*err).Error())
	} else if j.problem.at.Equal(oldest) {
		owed.Cause = j.problem.cause
		owed.Error = j.problem.text
	}
	return owed
}

// KnowsOwed reports whether Owed rests on the stored checkpoint. It does not block.
func (j *Job) KnowsOwed() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.loaded || isAhead(j.config.Since, j.now()) // see awaitsSince
}

// WarnIfAbandoned warns if the job still owes ticks although its row is gone. It may block while it
// reads the nodes. A deleted row still existed at seen. For an invalid row, seen is zero.
//
// A reminder (a one-time job) often deletes its own row when it runs. Other replicas then see the
// row vanish while their copies of the checkpoint still owe its tick. To avoid a false warning, the
// owed ticks are taken from the nodes, if the nodes answer.
func (j *Job) WarnIfAbandoned(ctx context.Context, seen time.Time) {
	owed := j.Owed()
	if owed.Ticks == 0 {
		return
	}
	read, err := j.readHistory(ctx)
	if err != nil {
		return
	}
	if read.Answered() {
		stored := read.Owed()
		owed.Oldest = stored.Oldest
		owed.Ticks = stored.Ticks
		// The only owed tick has a run that may still commit.
		first := read.Runs().Find(owed.Oldest)
		if owed.Ticks == 1 && first.Status != ledger.StatusFailed && !first.Began.IsZero() {
			return
		}
		// A customer cancels at 09:59:55, and a busy replica finds out only at 10:00:10. The ticks
		// in between look owed, but nothing shows that the row still had them.
		isHeldUp := stored.Cause != "" || !first.Began.IsZero() || read.Pause().Pause().InForce()
		if !isHeldUp && !seen.IsZero() && owed.Oldest.After(seen) {
			return
		}
	}
	if owed.Ticks > 0 {
		j.warn("schedule: row vanished or became invalid while it owed ticks; they do not run; if that"+
			" is a mistake, restore it with the same Since, and with WithStopAt if no later tick may"+
			" run", "first", owed.Oldest, "owed", owed.Ticks)
	}
}

// FailureAttrs returns the attributes for the log line of an attempt that has just failed. The
// attributes describe the retry. Only the oldest owed tick is retried, so FailureAttrs returns nil
// for any other run, such as a manual run.
func (j *Job) FailureAttrs(at time.Time, attempt int) []any {
	owed := j.Owed()
	if !owed.Oldest.Equal(at) {
		return nil
	}
	retryAt := j.now().Add(attempts{count: max(attempt, owed.Attempts, 1)}.backoff())
	return []any{"attempt", attempt, "retry_at", wholeMs(retryAt), "owed", owed.Ticks}
}
