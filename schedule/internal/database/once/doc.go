// Package once answers the question: which tick does a job with a checkpoint owe, and when does
// this replica try it?
//
// One rule keeps a tick from committing twice: its transaction compares and replaces the job's
// checkpoint (Job.Call). One rule keeps it from being lost: the next tick follows from the
// checkpoint alone (plan.oldest). The nodes only choose the replica, and share pauses, backoffs and
// results. Wrong or missing data on the nodes therefore only delays a tick, unless it shows a run
// by a replica without checkpoints. Names in this package call such a run "plain".
//
// Each replica has a loop for each job, in place of gocron and package recovery. The loop gathers
// facts, and the pure function decide names the next action.
//
// A checkpoint has two times. The job is done through Done, and owes its ticks from Next on. A
// tick's "period" is the time that its run covers, such as 09:00 to 10:00 for an hourly tick of
// 10:00. A "gap" is time that no period covers. A "row" is a job from a Source, and its Since is
// the time from which its ticks count. The "copy" is the checkpoint as a replica last knew it. A
// job's "watchers" are the first three replicas that package roster ranks for the job. A "peek"
// reads one tick from the nodes, and costs less than a read of the job's history.
//
// A tick takes these steps:
//
//  1. Read the job's history, and load the checkpoint unless the copy can be relied on.
//  2. Take the claim lock. Give up if the job is paused, or if a run has started since step 1.
//     Skip holds the claim lock while it moves the checkpoint. So if the tick is late, and the
//     replica had to wait for Skip to release the lock, return to step 1.
//  3. Take the run lock, and commit the attempt on the nodes, which replaces an earlier result.
//  4. Compare and replace the checkpoint, and call the job, in one transaction.
//  5. Store the result. Other replicas compute the backoff from it.
//
// A replica can die between steps 4 and 5. If the checkpoint shows a commit that the history lacks,
// a watcher or the replica of the next run stores the success (loop.settle). The ticks of a job
// with a checkpoint are never committed on the nodes as missed, lost, skipped or paused. The Grace
// that is stored on the nodes includes the offset of WithSpread, but the stored description of the
// schedule does not.
//
// A job becomes "in step" on a replica when it owes nothing, and stays so until something unusual
// happens. Meanwhile the replica relies on its copy of the checkpoint, and moves the copy when the
// nodes show that another replica has committed the tick. A healthy tick therefore costs the
// database only its transaction, and no load. The same holds for a tick of a backlog that directly
// follows the replica's own commit.
//
// All owed ticks run. If only the newest ran, the idempotency key (schedule.Tick.Key) would change
// between attempts. Neither the checkpoint nor the key includes the offset of WithSpread, because a
// new spread would then make periods overlap. Replicas of all releases share the table of
// checkpoints, so every state must be encoded in Done and Next. checkpoint.go lists those states,
// and backfill.go follows a checkpoint through a backfill.
//
// A checkpoint can move back through a backfill, a restore of the database, or a read from a stale
// standby. These causes look alike, so replicas warn, and continue from the earlier checkpoint. If
// Redis loses data, the history can show a committed tick as open or failed, or omit a Skip.
//
// A period starts where the last one ended (plan.previous). Only Job.move and Job.commit can leave
// a gap in a stored checkpoint, and both log the gap before they commit. A row's Since leaves a gap
// only on evidence that the row was absent (plan.enabledAt), or if it limits a backfill
// (plan.resumesAt).
package once
