package ledger

import "time"

// maxRetryAge limits how long a run without a run lock reads as retrying. Nothing shows whether the
// replica of such a run is alive, so a crashed run would otherwise read as retrying forever. If the
// retry was due at 03:01, the run reads as "no result" from 04:01 on.
const maxRetryAge = time.Hour

// fillRetry adds the last failure of the job's function to the status of a run that may be in
// progress. Such a run holds the run lock, or runs under OverlapAllow and has no result yet. Only
// the run's replica stores the failure, so an entry on one node is proof.
//
// The entry must have the run's fencing token. A node that missed a rerun can still have a failure
// of the first run, which would make the rerun read as retrying.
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
