// Package checkpoints tests that the checkpoint stores behave alike: sqlcheckpoint with each
// driver and with Config.Begin, pgxcheckpoint and checkpointtest. It starts its own PostgreSQL,
// standby, PgBouncer and MariaDB, and is part of "make integration SUITE=change".
//
// SQLite needs the build tag libsqlite3 and Debian's libsqlite3-dev. Without that tag, the driver
// would compile SQLite itself in every run of the linters.
package checkpoints
