// Package late models what comes of a tick after its time: it is run late, or told as missed or as
// lost, and all that only once.
//
// Replicas claim one tick, the first ones on time. Whoever comes later reads what the nodes have on
// record. If nobody can have run the tick, it runs it, or puts on record that nobody did and tells
// so. If its runner may have died, it takes the run lock, closes the tick as lost, and tells that.
// Replicas crash, or stand still until their run lock has ended; nodes restart empty; a claim may
// end at any moment.
//
// How the claim lock itself is won is the subject of package tick. Here a claim gets its nodes in
// one step, and reads them in the same.
//
// In reading order: config.go, state.go, claim.go (what a claimer reads and decides), commit.go and
// run.go (what follows), again.go (further runs of a tick whose runner has gone),
// node.go, faults.go, verdict.go (what is broken, and who is stuck).
package late
