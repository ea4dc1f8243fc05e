package ledger

import "time"

// maxRetryAge is how long a run without a run lock counts as retrying after its retry was due.
// Nothing shows whether its replica is alive. With a retry at 03:01, it has "no result" from 04:01.
const maxRetryAge = time.Hour

// fillRetry adds the last failed call to the status of a run that may be in progress: one that
// holds the run lock, or one under OverlapAllow that has no result. Only the run's replica writes
// such a call, so one node is enough.
//
// The call must have the run's token. A node that missed a rerun can still have a failed call of
// the first run, which would make the rerun read as retrying.
func (m *merger) fillRetry(tick *TickStatus) {
	if tick.Status != StatusRunning && (tick.Status != StatusTaken || !tick.Began.IsZero()) {
		return
	}
	for _, n := range m.nodes {
		r := n.ticks[tick.At.UnixMilli()].Retry
		if r != nil && r.Fencing == tick.Token && r.Failed > tick.FailedCalls {
			tick.FailedCalls = r.Failed
			tick.NextRetry = r.Next
			tick.Err = r.Err
		}
	}
	tick.RetryIsOld = tick.FailedCalls > 0 && tick.Status == StatusTaken &&
		timeOf(m.now()).Sub(tick.NextRetry) > maxRetryAge
}
