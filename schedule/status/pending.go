package status

import (
	"fmt"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// This file describes work that a job still owes: a run that retries, and ticks that wait for their
// catch-up runs.

func isRetrying(t ledger.TickStatus) bool { return t.FailedCalls > 0 }

// retrying returns a run in progress whose function has failed. A run without a run lock may have
// crashed, so after its backoff it counts only as in oldestRun.
func (j *job) retrying(now time.Time) (ledger.TickStatus, bool) {
	oldest, _ := j.oldestRun()
	return j.newest(func(t ledger.TickStatus) bool {
		return isRetrying(t) && (t.NextRetry.After(now) || t.At.Equal(oldest.At))
	})
}

// retryState returns a text such as "6 calls failed, next retry at 04:23".
func (v view) retryState(t ledger.TickStatus) string {
	failed, at := count(t.FailedCalls, "call")+" failed", v.at(t.NextRetry.Truncate(time.Second))
	if t.NextRetry.After(v.now) {
		return failed + ", next retry " + at
	}
	return failed + ", current retry started " + at
}

// describeRetry gives the last error of a run that retries, and what else is wrong with its job.
func (v view) describeRetry(j *job, run ledger.TickStatus, streak []ledger.TickStatus) string {
	text := "It runs " + runDetails(run) + "."
	if n := j.skipped(); n > 0 {
		text += " " + count(n, "tick") + " skipped in the meantime."
	}
	if len(streak) > 0 {
		text += " It also " + v.describeFailures(j, streak) + "."
	}
	return text + " " + v.explain(j, run)
}

// backlog describes the ticks that wait for their catch-up runs, or returns nil if none do.
func (v view) backlog(j *job) *message {
	if len(j.Waiting) == 0 || j.removed {
		return nil
	}
	m := &message{Name: safetext.Text(j.Name), URL: v.jobURL(j.Name), State: "waiting",
		What: "has " + v.waitingTicks(j), Why: "They run late, oldest first, unless you drop them."}
	if j.isPaused() {
		m.Why = "Catch-up continues when the job is resumed."
	}
	return m
}

// waitingTicks returns a text such as "7 missed ticks waiting for catch-up, from 03:00 to 09:00".
func (v view) waitingTicks(j *job) string {
	text := count(len(j.Waiting), "missed tick") + " waiting for catch-up, from " +
		v.formatTime(j.Waiting[0])
	if n := len(j.Waiting); n > 1 {
		return fmt.Sprintf("%s to %s", text, v.formatTime(j.Waiting[n-1]))
	}
	return text
}

// backlogFacts describes the waiting ticks on a confirmation page.
func (v view) backlogFacts(j *job) []*message {
	if len(j.Waiting) == 0 {
		return nil
	}
	return []*message{{State: "waiting", What: "It has " + v.waitingTicks(j)}}
}
