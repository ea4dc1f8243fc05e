// Package roster decides which replica asks the nodes about a tick first, and which replicas watch
// a job. A tick then costs about the same with fifty replicas as with three.
//
// Everything here is a hint. Only a claim lets a replica run a tick, so a wrong roster can delay a
// tick by up to 9 s, but cannot repeat it.
//
// Each Scheduler lists itself on the nodes, with a summary of its jobs. From the summaries it knows
// its peers for each job. All peers rank each other in the same order (rendezvous hashing):
//
//   - For a tick, the first is its owner, and claims it at once. The others wait for their turn,
//     and then peek at the tick. They claim it only if it is not taken ([Job.AwaitTurn]).
//   - For a job, the first three are its watchers ([Job.Watches]). Only they refresh its stored
//     schedule and always scan it. Package recovery lets the others peek at the past ticks instead.
//
// A replica without peers ranks first. So does one that is not on the roster: a Locker, or a
// Scheduler with gocron's limit of concurrent jobs. Under gocron's limit, a tick that waited for
// its turn would take one of gocron's slots.
//
// If all three watchers of a job die, the others can take 35 s longer (MaxStaleness) to store its
// schedule, or to notice an interrupted run that their own schedule does not list, such as a manual
// run.
package roster
