// Package bulk answers one question: in which order, and how fast, are many ticks rerun?
//
// The command calls [Rerun] and waits. The status page starts a [Batch], which calls Rerun in the
// background and keeps the results. Each single rerun goes through package operate.
//
// Of the scheduler's packages, this one may import backend, claim, operate and spec.
package bulk
