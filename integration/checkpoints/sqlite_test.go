//go:build libsqlite3

package checkpoints

import _ "github.com/mattn/go-sqlite3"
