package sim

import (
	"fmt"
	"sync/atomic"
)

// Counts records what happened in the scenarios, because a run in which nothing happened proves
// nothing. It is safe for concurrent use.
type Counts struct {
	Scenarios, Events atomic.Int64

	Wins, Held, NoQuorum, Canceled, Lost atomic.Int64 // results that callers got
	Extends, Unlocks                     atomic.Int64 // successful calls

	Splits, Yields, Repairs, Raises, Late, Repeats atomic.Int64 // engine counters

	DataLosses, Freezes, Outages, FaultChanges atomic.Int64 // injected faults
}

func (c *Counts) String() string {
	return fmt.Sprintf("scenarios=%d events=%d | wins=%d held=%d no-quorum=%d canceled=%d lost=%d"+
		" extends=%d unlocks=%d | splits=%d yields=%d repairs=%d raises=%d late=%d repeats=%d |"+
		" data-losses=%d freezes=%d outages=%d fault-changes=%d",
		c.Scenarios.Load(), c.Events.Load(),
		c.Wins.Load(), c.Held.Load(), c.NoQuorum.Load(), c.Canceled.Load(), c.Lost.Load(),
		c.Extends.Load(), c.Unlocks.Load(),
		c.Splits.Load(), c.Yields.Load(), c.Repairs.Load(), c.Raises.Load(), c.Late.Load(),
		c.Repeats.Load(),
		c.DataLosses.Load(), c.Freezes.Load(), c.Outages.Load(), c.FaultChanges.Load())
}
