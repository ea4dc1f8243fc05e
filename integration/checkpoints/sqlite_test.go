//go:build libsqlite3 || bundledsqlite

package checkpoints

import _ "github.com/mattn/go-sqlite3"
