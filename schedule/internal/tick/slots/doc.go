// Package slots answers one question: which run may start next on this replica?
//
// A [Pool] has a fixed number of slots and one queue, for ticks, retries, catch-up runs and further
// attempts. A tick takes its slot before it is claimed, so the queue is local: the nodes know
// nothing of it, and any other replica with a free slot can claim the tick meanwhile.
package slots
