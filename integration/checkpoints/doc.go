// Package checkpoints tests that the checkpoint stores behave alike: package sqlcheckpoint on
// PostgreSQL, MariaDB and SQLite, and package checkpointtest. It starts its own servers, and is
// part of "make integration SUITE=change".
//
// SQLite needs the build tag libsqlite3 and Debian's libsqlite3-dev. Without that tag, the driver
// would compile SQLite itself in every run of the linters.
package checkpoints
