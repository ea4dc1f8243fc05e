// Package checkpointtest provides an in-memory schedule.CheckpointStore, for testing jobs that have
// schedule.WithExactlyOnce. Unlike a database connection, it works in the virtual time of a
// testing/synctest bubble. Give the same Store to all replicas of a test.
//
// There is no SQL transaction, so sqlcheckpoint.Tx returns nil. Replace the code that writes to the
// database with a fake that calls [OnCommit].
package checkpointtest
