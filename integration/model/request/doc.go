// Package request models what happens when an operator asks for a run with Trigger or Rerun. A
// request causes at most one run, its caller gets a true answer, and the tick runs again for no
// other reason.
//
// Replicas claim one tick: to run it for the first time, to retry it, to report it as missed or
// lost, or to serve a request. For a Rerun, the operator reads the tick's status and names the
// fencing token to replace. The rerun's commit overwrites the tick record and deletes the run
// result, possibly on a minority only. Any commit or result write may be delayed or lost. A replica
// may crash or give up at any step. Nodes restart empty, and each node's clock passes a request's
// deadline at its own moment.
//
// Package tick models how the claim lock is won. Here a claim gets its nodes and reads them in a
// single step, and a claim that sends no commits is left out. There is no run lock, so any run
// without a result may be taken for lost. Every run fails, because that allows the most reruns.
package request
