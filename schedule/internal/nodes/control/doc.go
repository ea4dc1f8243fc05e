// Package control answers one question for a replica: what have operators asked for?
//
// An operator pauses, resumes, runs, cancels or forgets a job by writing a control record to a
// majority of the nodes. Each record has a version, and the larger version wins. Each Scheduler and
// each scheduler of a Locker owns a [Follower], which keeps a copy of all records of the client's
// prefix.
//
// # Following
//
// The Follower works from its creation on, also before the scheduler starts. It syncs when a node
// announces a change, when a connection is restored, and every ten seconds. One sync takes these
// steps:
//
//  1. Ask each node for its stamp, which changes with every write. Usually no stamp has changed,
//     and the sync skips to step 4. Its cost then does not depend on the number of jobs.
//  2. Read each node's records, and keep the newest version of each. A node sends only its changes
//     since the last read, if it still knows them. Log the changes, and cancel the runs that a
//     cancel record covers.
//  3. Write back the records that a node lacks. So a pause survives a rolling restart of nodes
//     that keep no data.
//  4. Offer each request for a manual run or a rerun to the Scheduler.
//  5. Answer operators who ask whether a replica has a job that the nodes do not know.
//
// When a node first answers a sync, the Follower also adds the jobs that only other nodes list. So
// pauses and the job list move to new nodes, even for jobs that no running replica has.
//
// # Boundaries
//
// The copy may be ten seconds old, so no claim relies on it alone. Packages claim and recovery
// get a job's pause and cancel records with their own reads of the nodes, and use the copy only if
// it is newer. That is the case when the nodes have lost their data and are not yet repaired.
//
// All records are in one hash, so that one message polls all jobs. Old records are evicted and not
// paged, because a new replica reads all at once. Operators do not take the claim lock, or their
// actions would fail during a quarantine.
//
// The operator's side is package operate. control.lua describes the stored records.
package control
