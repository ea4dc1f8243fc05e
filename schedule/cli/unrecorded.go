package cli

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/ticktime"
)

// Only a replica records a tick as missed. So while all replicas are down, the history of a job
// just ends. This file compares that end with the stored schedule.
//
// A healthy service can leave the same data. So the texts state only what is stored, and
// unrecordedAdvice lists the causes.

const unrecordedAdvice = "Either no replica with the job is up, or Redis has lost data, or the" +
	" job has ended, was removed or has moved to an Elector. A tick can be rerun only after a" +
	" replica has recorded it."

// maxSilence exceeds the 90 minutes within which a replica announces each of its jobs again.
const maxSilence = 2 * time.Hour

// nextScheduled returns the first time after another that the stored schedule had while it was in
// force, up to the time of the read.
func nextScheduled(h ledger.JobHistory, after time.Time) (at time.Time, ok bool) {
	at = spec.NextCertain(h.Schedule, h.Zones, clock.Later(after, h.ScheduleSince))
	return at, !h.ScheduleSince.IsZero() && !at.IsZero() && !at.After(h.ReadAt)
}

// maxDelay returns how long after its time a tick can still start. Suppose that a job runs every
// hour from a start time of 00:50. Its tick of 03:00 is then due at 03:50. The nodes do not store
// that phase, and a deploy can move it, so the whole interval counts.
func maxDelay(h ledger.JobHistory) time.Duration {
	return h.Grace + spec.NewStored(h.Schedule, nil).Interval()
}

// needsNoRecords reports whether the stored data explains why a job has no recent ticks. A job with
// WithExactlyOnce owes them.
func needsNoRecords(h ledger.JobHistory) bool {
	return h.Stopped || h.ExactlyOnce || h.Pause.Pause().InForce()
}

// findUnrecorded returns the first scheduled time after a job's newest tick, and not before from,
// that is too old to start, with a line about it. If the times cannot be computed, the line says
// that the job is no longer announced. Both results are zero if there is nothing to say.
//
// seen is when a replica last announced the job, or zero if that was not read. That replica records
// the earlier ticks that were due, unless it crashes before its first scan. Without this rule, a row
// that is enabled again would seem to lack the ticks of its time off.
func findUnrecorded(job string, h ledger.JobHistory, seen, from time.Time) (time.Time, string) {
	if needsNoRecords(h) {
		return time.Time{}, ""
	}
	delay := maxDelay(h)
	after := clock.Later(from.Add(-time.Millisecond), seen.Add(-delay))
	if len(h.Ticks) > 0 {
		after = clock.Later(after, h.Ticks[0].At)
	}
	at, ok := nextScheduled(h, after)
	if pause := h.Pause.Pause(); ok && pause.Covers(at.UnixMilli()) {
		at, ok = nextScheduled(h, time.UnixMilli(pause.Until-1))
	}
	isSilent := !seen.IsZero() && h.ReadAt.Sub(seen) > maxSilence
	switch {
	case ok && h.ReadAt.Sub(at) > delay:
		return at, fmt.Sprintf("%s: its stored schedule has %s, and nothing is recorded for it",
			printable(job), formatTick(h, at))
	case at.IsZero() && isSilent && !spec.NewStored(h.Schedule, nil).HasEnded(h.ReadAt):
		return time.Time{}, fmt.Sprintf("%s: no replica has announced the job since %s; that is normal"+
			" between the runs of a job with a list of times or limited runs",
			printable(job), ticktime.UTC(seen.Truncate(time.Second)))
	}
	return time.Time{}, ""
}

// showUnrecorded prints the lines of findUnrecorded, and their possible causes.
func (t *tool) showUnrecorded(lines ...string) {
	if lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" }); len(lines) > 0 {
		t.out.text("\n%s\n%s\n", strings.Join(lines, "\n"), unrecordedAdvice)
	}
}
