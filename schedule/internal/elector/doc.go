// Package elector answers one question: does this replica lead, so that it may run a tick?
//
// It implements schedule.Elector, which documents the behavior. A campaign holds the lease in the
// background. At each tick, [Elector.MayRun] has a majority confirm the lease and store the time.
// Package takeover decides the calls that wait for a leader, and when to warn of an idle one.
package elector
