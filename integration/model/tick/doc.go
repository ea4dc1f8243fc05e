// Package tick models the guarantee of the scheduler: a tick runs at most once, and it does run if
// the replicas can prove that it has not run yet.
//
// The model has three nodes, which store a job's claim lock and its tick records. Replicas claim a
// tick, commit it on a majority, and run it. Replicas crash, nodes restart empty or go down, and
// replies are lost. A commit may arrive late, even after its replica has died. A claim may end at
// any moment, so the only clock is the order of the ticks.
//
// The search on the real code (internal/testing/scenes/search) checks the rules for lost records,
// early claims, refused claims and the majority of a commit. It does not check progress. In that
// code, a commit goes only to the claim's voters, which hides whether the node's own check of the
// claim is needed. So this model checks that, and these cases:
//
//   - T2: replicas die during a commit.
//   - T3: a replica finds the records of its own earlier attempt.
//   - T5: a newer record hides an older one.
//   - R2: records count per owner.
//   - Late grants: a node grants a claim that is already being committed.
package tick
