package ledger

import (
	"math"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// A nodeHistory is one node's record of a job, indexed by tick.
type nodeHistory struct {
	*jobscript.Job       // nil if the node did not answer
	dataSince      int64 // the node has data for all later ticks; in ms
	omittedUpTo    int64 // the reply omits ticks up to this time unless they were requested; in ms
	ticks          map[int64]jobscript.Tick
}

// newNodeHistory indexes a node's record of a job, and determines since when the node has data.
//
// The data starts when the node first stored the job's present schedule: a job that was added at
// 08:30 has not missed a tick at 08:00. But an older tick record shows that the node already knew
// the job, so the data then starts with that tick. The data never starts before the node's last
// restart, or before the newest tick that the node has pruned.
func newNodeHistory(j *jobscript.Job, newest int) nodeHistory {
	node := nodeHistory{Job: j, dataSince: math.MaxInt64}
	if j == nil {
		return node
	}
	node.ticks = make(map[int64]jobscript.Tick, len(j.Ticks))
	if j.ScheduleSince > 0 {
		node.dataSince = j.ScheduleSince
	}
	for i, t := range j.Ticks {
		node.ticks[t.At] = t
		if t.Record.Owner != "" {
			node.dataSince = min(node.dataSince, t.At-1) // the node knew the job by then
		}
		// The read has asked for a number of recent ticks (the argument newest), and t is the last
		// of them. The node may store older ticks that the reply omits. The reply can continue with
		// ticks that were requested by their times, but those say nothing about the ticks between
		// them.
		if i+1 == newest {
			node.omittedUpTo = t.At - 1
		}
	}
	if node.dataSince != math.MaxInt64 {
		node.dataSince = max(node.dataSince, j.PrunedUpTo, j.Since.Milliseconds())
	}
	return node
}
