package recovery

import (
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

// Under OverlapWait, a tick that is due during a run gets no record while it waits, and so looks
// like a missed tick. Such a tick is said to have met the run. This file tells the two kinds of
// tick apart.

// waitScanInterval is the time between two scans while a tick waits for a run. These scans matter
// only if the run's replica dies or shuts down. Otherwise that replica scans when the run ends.
const waitScanInterval = 10 * time.Second

// waitedTicks holds the newest ticks that are known to have met a run. The zero value is empty.
type waitedTicks struct {
	mu  sync.Mutex // guards ids
	ids []int64
}

func (w *waitedTicks) add(id int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Contains(w.ids, id) {
		w.ids = append(w.ids[max(len(w.ids)+1-ledger.MaxTicks, 0):], id)
	}
}

func (w *waitedTicks) has(id int64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Contains(w.ids, id)
}

// mayWait reports whether t may be waiting for a run. A scan must check such a tick even within its
// Grace, so that the tick starts as soon as the run ends.
//
// A tick in j.waited counts even if this replica's clock shows that it is not due yet. The tick's
// claim has already met a run, and the nodes accept no claim before the tick is due by their
// clocks.
func (j *Job) mayWait(t pastTick, now time.Time) bool {
	return j.policy.waitForRun && (!t.At.After(now) || j.waited.has(t.ID()))
}

// metRun reports whether t, which has not run, was due during a run. Any one of these signs is
// enough:
//
//   - This replica's claim of t found the run lock held.
//   - Another replica has listed t as waiting. The list is needed because the history does not show
//     the lock of a dead replica, and because a long run can drop out of the history.
//   - The history shows the run. This is the only sign if no replica has claimed t, as during a
//     shutdown.
func (j *Job) metRun(r ledger.Snapshot, history func() ledger.JobHistory, t pastTick) bool {
	if !j.policy.waitForRun {
		return false
	}
	return j.waited.has(t.ID()) || isListed(r.WaitingForRun(), t) ||
		slices.ContainsFunc(history().Ticks, t.wasDueDuring)
}

// wasDueDuring reports whether the given run, of another tick, was in progress while t could start
// on time. A lost run does not count, because nothing shows how long it lasted. So a lost run that
// began at 02:00:10 does not turn a missed 02:00 into a waiting tick.
func (t pastTick) wasDueDuring(run ledger.TickStatus) bool {
	beganInTime := clock.Later(run.At, run.Began).Before(t.onTimeUntil)
	if run.At.UnixMilli() == t.ID() || !beganInTime {
		return false
	}
	// The run may have ended before the scan. Suppose that the run of 01:00 lasts until 02:05, and
	// that no replica claims 02:00. Only the run's duration then shows the overlap. Without this
	// check, 02:00 would count as missed, and would not start as the waiting tick.
	endedAfterTick := run.Took > 0 && run.Began.Add(run.Took).After(t.At)
	return run.Status == ledger.StatusRunning || endedAfterTick
}

func isListed(list []time.Time, t pastTick) bool {
	return slices.ContainsFunc(list, t.At.Truncate(time.Millisecond).Equal)
}

// isReplaced reports whether the waiting tick t is to be skipped, because a later tick is due or
// has a record. It reads the clock again, because the scan may have stalled.
func (j *Job) isReplaced(history ledger.JobHistory, t pastTick) bool {
	if j.Row != nil && j.Spec.HasOneTick() { // a later record is that of the time before a move
		return false
	}
	if !t.Next.IsZero() && !j.Scanner.config.Clock.Now().Before(t.Next) {
		return true
	}
	// A later tick of another schedule replaces t too: during a deploy, another replica can run
	// 01:30 while 01:00 waits. A manual run replaces no tick. A tick without a token does not count
	// either, because its commit has reached no majority.
	return slices.ContainsFunc(history.Ticks, func(other ledger.TickStatus) bool {
		return other.At.UnixMilli() > t.ID() && other.Token != 0 && !other.Manual
	})
}

// mayHaveDelayed reports whether a tick may be waiting for the run of g, which has just ended.
// Ticks wait only under OverlapWait, so the check of waitForRun merely saves other jobs a needless
// scan.
func (j *Job) mayHaveDelayed(g *claim.Grant) bool {
	return j.policy.waitForRun && j.Scanner.config.Clock.Now().Add(minPassInterval).After(g.Next)
}
