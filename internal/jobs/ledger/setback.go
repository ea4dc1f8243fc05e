package ledger

import (
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// MinSetback is how far the nodes' clocks must have been set back before an operator is warned.
// After a smaller step, the jobs resume before the operator could act.
const MinSetback = time.Minute

// BlockedUntil returns the time up to which a majority of the nodes has recorded ticks that are not
// due yet, or zero.
//
// No node accepts a tick early. So if the nodes have a record of 09:00 while their clocks show
// 08:00, those clocks have been set back. The ticks up to 09:00 then look taken, and do not run.
//
// No replica can know whether the clocks were wrong before they were set back, or are wrong now. If
// they are wrong now, ignoring the records would repeat ticks. So replicas only warn, and leave it
// to an operator to clear the records.
func (r Snapshot) BlockedUntil() time.Time {
	until := -r.majority(func(j *jobscript.Job) int64 { return -blockedUntil(j) })
	if until <= 0 {
		return time.Time{}
	}
	return timeOf(until)
}

// blockedUntil is BlockedUntil for one node, in ms.
func blockedUntil(j *jobscript.Job) int64 {
	until := max(j.PrunedUpTo, j.Since.Milliseconds()) // Since has the mark of deleted records
	for _, t := range j.Ticks {
		until = max(until, t.At)
	}
	if until <= (j.Time + MinSetback).Milliseconds() {
		return 0
	}
	return until
}
