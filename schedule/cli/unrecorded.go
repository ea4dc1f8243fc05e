package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// Only a replica records a tick as missed. So while all replicas are down, the history of a job
// just ends. This file compares that end with the stored schedule.
//
// No text says that a tick was due then, because the job may have been removed or switched off, or
// may have used up its limited runs.

// nextScheduled returns the first time after another that the stored schedule had while it was in
// force, up to the time of the read.
func nextScheduled(h ledger.JobHistory, after time.Time) (at time.Time, ok bool) {
	after = clock.Later(after, h.ScheduleSince)
	at = spec.NewStored(h.Schedule, nil).Next(after).UTC()
	return at, !at.IsZero() && !at.After(h.ReadAt)
}

// firstUnrecorded returns the first scheduled time after a job's newest tick, and not before from,
// that is too old to start. Its status is missed or unknown.
func firstUnrecorded(h ledger.JobHistory, from time.Time) (ledger.TickStatus, bool) {
	if h.Stopped || h.Pause.Pause().InForce() || h.Owed.Ticks > 0 {
		return ledger.TickStatus{}, false // that explains why the job does not run
	}
	var newest ledger.TickStatus
	if len(h.Ticks) > 0 {
		newest = h.Ticks[0]
	}
	at, ok := nextScheduled(h, clock.Later(newest.At, from.Add(-time.Millisecond)))
	if !ok || h.ReadAt.Sub(at) <= h.Grace+maxPhase(h, newest) {
		return ledger.TickStatus{}, false
	}
	if h.Since.IsZero() || !at.After(h.Since) {
		return ledger.TickStatus{At: at, Status: ledger.StatusUnknown}, true
	}
	return ledger.TickStatus{At: at, Status: ledger.StatusMissed}, true
}

// maxPhase returns how long after its time a tick can be due. Suppose that a job runs every hour
// from a start time of 00:30. Its tick of 03:00 is then due at 03:30. The nodes do not store that
// phase, but the newest run has not begun before it was due.
func maxPhase(h ledger.JobHistory, newest ledger.TickStatus) time.Duration {
	interval := spec.NewStored(h.Schedule, nil).Interval()
	if newest.Began.IsZero() || newest.Manual {
		return interval
	}
	return min(interval, newest.Began.Sub(newest.At))
}

// describeUnrecorded returns a line about a result of firstUnrecorded.
func describeUnrecorded(job string, h ledger.JobHistory, tick ledger.TickStatus) string {
	finding := "no replica has run it"
	if tick.Status == ledger.StatusUnknown {
		finding = "it is unknown whether it ran, because Redis has restarted or lost data"
	}
	return fmt.Sprintf("%s: nothing is recorded for %s, a later time of its schedule: %s",
		printable(job), formatTick(h, tick.At), finding)
}

// unrecordedAdvice is the next step for a scheduled time without a record.
const unrecordedAdvice = "A tick can be rerun only after a replica has recorded it. If the job" +
	" should still run, check that a replica with it is running."

// showUnrecorded prints lines of describeUnrecorded, and the next step.
func (t *tool) showUnrecorded(lines []string) {
	if len(lines) > 0 {
		t.out.text("\n%s\n%s\n", strings.Join(lines, "\n"), unrecordedAdvice)
	}
}
