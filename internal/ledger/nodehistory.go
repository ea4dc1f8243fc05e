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
		if i+1 == newest {
			node.omittedUpTo = t.At - 1
		}
	}
	if node.dataSince != math.MaxInt64 {
		node.dataSince = max(node.dataSince, j.PrunedUpTo, j.Since.Milliseconds())
	}
	return node
}
