// Package sqlcheckpoint stores the checkpoints of schedule.WithExactlyOnce in a table of
// PostgreSQL, MySQL, MariaDB or SQLite. It uses database/sql, and imports no driver.
//
// Call [Store.CreateTable], pass the Store to schedule.WithCheckpoints, and let each job write
// through [Tx]. The job's writes and its checkpoint then commit together or not at all.
//
// A running tick holds one connection. If DB.SetMaxOpenConns allows two or more, the ticks take at
// most half of them. With only one, a job must use nothing but Tx. On SQLite, which has one writer,
// one tick runs at a time.
package sqlcheckpoint
