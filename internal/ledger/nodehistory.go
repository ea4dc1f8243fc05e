package ledger

import (
	"math"

	"github.com/quorumlock/quorumlock/internal/script"
)

// A nodeHistory is one node's record of a job, indexed by tick.
type nodeHistory struct {
	*script.Job       // nil if the node did not answer
	dataSince   int64 // the node has data for all later ticks; in ms
	omittedUpTo int64 // the reply omits ticks up to this time unless they were requested; in ms
	ticks       map[int64]script.Tick
}

// newNodeHistory indexes a node's record, and determines which period the record covers.
//
// That period starts when the node first stored the job's schedule: a job that was added at 08:30
// has not missed a tick at 08:00. If the node has an earlier tick record, it knew the job before it
// stored the present schedule, and the period starts with that tick. A restart or pruning moves the
// start forward.
func newNodeHistory(j *script.Job, newest int) nodeHistory {
	node := nodeHistory{Job: j, dataSince: math.MaxInt64}
	if j == nil {
		return node
	}
	node.ticks = make(map[int64]script.Tick, len(j.Ticks))
	if j.ScheduleSince > 0 {
		node.dataSince = j.ScheduleSince
	}
	for i, t := range j.Ticks {
		node.ticks[t.At] = t
		if t.Record.Owner != "" {
			node.dataSince = min(node.dataSince, t.At-1) // the node knew the job by then
		}
		// The reply has as many recent ticks as the read asked for, so the node may store older
		// ticks too. Any further ticks in the reply were selected one by one, and the node may
		// store other ticks between them.
		if i+1 == newest {
			node.omittedUpTo = t.At - 1
		}
	}
	if node.dataSince != math.MaxInt64 {
		node.dataSince = max(node.dataSince, j.PrunedUpTo, j.Since.Milliseconds())
	}
	return node
}
