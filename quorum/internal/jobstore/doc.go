// Package jobstore answers one question: what do the nodes store about jobs?
//
// A [Store] reads and writes histories, stored schedules, control records, the job list and the
// roster. None of this is a vote: claims and commits belong to the engine in package quorum. The
// Store shares the engine's queues, so a read can follow a claim, and a result can share a batch
// with the release of its run lock. Package internal/ledger interprets the records.
//
// The package may import member, guard, command, vote and the module's internal packages.
package jobstore
