// Package claim decides which replica runs a tick.
//
// Every replica has one [Claimer] per job, and calls [Claimer.Claim] when a tick is due, unless
// [Claimer.AwaitTurn] has found the tick taken. At most one replica's call returns a [Grant]. The
// other calls return an error that says why the replica must not run the tick.
//
// # Protocol
//
// The winner takes these steps:
//
//  1. Acquire the job's claim lock. The replies contain each node's record of the tick.
//  2. Decide from those records that no other replica can have committed the tick.
//  3. Commit: write its own tick record to a majority of the nodes. From then on no other replica
//     runs the tick, even if the winner dies, except as a further attempt after an interrupted run,
//     or as a rerun that an operator has requested.
//  4. Acquire the job's run lock, unless runs may overlap. If the previous run still holds that
//     lock, commit the tick again as skipped.
//  5. Release the claim lock and return the Grant.
//
// There are two locks because a claim is short and a run is long. The claim lock orders commits,
// and the run lock keeps runs apart. The run lock comes after the commit, so that a replica that
// dies before its commit leaves no run lock behind. The tick record outlives both locks.
//
// The method commitThenLock takes steps 3 and 4 in this order. The method lockThenCommit swaps the
// two steps, so that a tick has no record while it waits for the run lock. That order is for manual
// runs, reruns, the ticks of a job with a checkpoint, and ticks that may wait for the previous run.
//
// The scenes in testdata show these steps under faults, and need no code.
//
// A try that fails is repeated from step 1 while the tick has time left. unfinished.go explains
// what happens if a commit gets no answer, and timing.go has all waits and their reasons.
//
// # Kinds of claim
//
// Every run starts with one of these claims:
//
//   - [Claimer.Claim] is for a tick that is due now.
//   - [Claimer.ClaimLate] is for past ticks that were missed or lost. Package recovery calls it
//     during a scan, which is a check of one job for such ticks.
//   - [Claimer.ClaimRequest] is for a manual run or a rerun that an operator has requested from all
//     replicas. It is committed like a tick, but acquires the run lock before the commit. The model
//     "request" in integration/model checks its rules.
//   - [Claimer.ClaimManual] is like ClaimRequest, for a manual run that only this replica knows of.
//   - [Claimer.ClaimOwed] is for a job with a checkpoint, which records in the job's database how
//     far the work is done. A due tick after the checkpoint is owed. Package once calls ClaimOwed.
//
// # Pauses
//
// The replies to a claim also contain the job's pause. If the job is paused, or was paused when the
// tick was due, [Claimer.Claim] commits the tick as paused in step 3 and stops there. Pause writes
// to a majority, so every later claim hears of the pause from at least one node. For late claims,
// package recovery checks the pause. Manual runs and reruns ignore it.
//
// Package script describes the messages, and docs/design.md explains why they are safe.
package claim
