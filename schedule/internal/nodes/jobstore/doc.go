// Package jobstore answers one question: what do the nodes store about jobs?
//
// A [Store] claims a tick (claim.go) and commits it on a majority (commit.go). It also reads and
// writes histories, stored schedules, control records, the job list and the roster. It shares the
// queues of the client's locks, so a read can follow a claim, and a result can share a batch with
// the release of its run lock. Package internal/jobs/ledger interprets the records.
//
// The package imports no other package of the scheduler.
package jobstore
