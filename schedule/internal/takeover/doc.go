// Package takeover answers one question: may an Elector start a tick that has waited for a leader?
//
// gocron tells an elector neither the tick for which it asks, nor when a run ends. A [Tracker]
// therefore compares two bounds:
//
//   - The earliest time at which the tick of a call can have been due. That is the start of the
//     second, unless a freeze, a waiting call or a run of this replica can have delayed the call.
//   - The latest tick that another replica can have run. Before each run, a leader stores a mark on
//     a majority of the nodes: the time at which gocron asked. The next leader sees that mark, or
//     sees that the nodes may have lost it.
//
// Each bound comes from the clock that fired the tick, so the clocks need not agree. The first
// bound assumes that gocron empties a queue of refused ticks within half of the guard.
//
// A call that finds this replica leading needs no such proof, unless a waiting call can have
// delayed it. It is refused only on evidence that another leader has fired its tick.
//
// The package does no I/O and reads no clock. Unless a comment says otherwise, a time is a wall
// clock's reading since the Unix epoch.
package takeover
