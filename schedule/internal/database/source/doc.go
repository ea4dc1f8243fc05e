// Package source keeps a replica's jobs equal to the rows of the application's database.
//
// The database is the only source of truth. The nodes may restart empty, so they store no job
// definition and no version. A [Follower] calls the application's function in two ways:
//
//   - A load reads all rows: at an interval, and after a refresh record.
//   - A lookup reads the rows of jobs that are about to be claimed. So a replica with an old copy
//     does not run a deleted job or an old time. Jobs that ask at the same time share a call.
//
// Both apply what they read to the table, which passes new, changed and deleted rows to the [Host].
// Calls are numbered when they start, and an earlier call never undoes a later one. A row is
// compared by its digest, so an unchanged row is not parsed again.
//
// The package does not know what a row contains. Package schedule turns rows into jobs, and package
// recovery decides which of their past ticks count.
package source
