// Package late models what happens to a tick after its Grace. The tick is caught up, or reported as
// missed or lost, and only once. Either outcome closes the tick.
//
// Replicas claim one tick, the first of them on time. A replica that claims it late reads the
// nodes' records. If the tick cannot have run, the replica either runs it, or commits it as missed
// and reports that. If the run lock is free and the replica that ran the tick may have died, the
// late replica commits the tick as lost and reports that. Replicas crash, or freeze until their run
// lock has expired. Nodes restart empty, and a claim may end at any moment.
// With Config.Waits, the tick first waits for an earlier run, and the next tick may replace it.
//
// Package tick models how the claim lock is won. Here a claim gets its nodes and reads them in a
// single step.
package late
