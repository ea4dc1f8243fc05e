// Package timeline answers one question: what do a job's recorded ticks say about its health?
//
// A [History] merges successive reads of the nodes, so that an alert does not resolve when nodes
// fail or lose their data. The package does no I/O, and imports only package ledger.
package timeline
