package source

import "time"

// A Status describes the source of a scheduler's jobs. It is zero if there is none. Its times
// are by the nodes' clocks. Its strings are short, but untrusted.
type Status struct {
	Enabled  bool
	LoadedAt time.Time // the last successful load of all rows; zero if there was none
	Rows     int       // including the invalid ones

	Error        string // why the last load or the last lookup failed; empty if neither did
	FailingSince time.Time

	InvalidCount int
	Invalid      []InvalidRow // sorted by name; must not be modified

	Findings
}

// Findings lists the answers of a source that are well-formed but probably wrong.
type Findings struct {
	Contradicted int    // rows that a lookup by name does not return as a load does
	Example      string // the name of one of them

	Vanished, RowsBefore int // 0 unless most rows have vanished at once
	VanishedAt           time.Time

	FutureSince map[string]time.Time // the rows whose Since is in the future
}

// An InvalidRow is a row of a source that does not run.
type InvalidRow struct {
	Name, Reason string
	Tags         []string
}
