// Package bulk answers one question: in which order, and how fast, are many ticks rerun?
//
// The command calls [Rerun] and waits. The status page starts a [Batch], which calls Rerun in the
// background and keeps the results. Each single rerun goes through package operate.
//
// A rerun takes no slot, so the caller sets the pace by waiting for results. Each request names the
// fencing token that the operator saw, so two operators do not run a tick twice. The nodes store no
// queue: after an interruption, the history shows what is left.
package bulk
