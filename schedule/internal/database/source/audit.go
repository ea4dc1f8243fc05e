package source

import (
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

const (
	// Most rows have vanished if more than half are gone from one load to the next. Deleting fewer
	// than minVanished rows is ordinary, or fewer than minEmptied if none is left.
	minVanished, minEmptied = 10, 3
	// vanishedFor is how long that is shown if the rows stay away, which may have been intended.
	vanishedFor = 24 * time.Hour
	// maxSinceLead is more than the error of a database's clock, and less than a time zone's offset.
	maxSinceLead = 5 * time.Minute
)

// An audit notices answers of the source that are well-formed but probably wrong. The source is the
// only truth, so its jobs stop all the same; the audit keeps that from being silent.
type audit struct {
	log *slog.Logger
	now func() time.Time

	mu sync.Mutex // guards the fields below

	// suspects has the digests of the rows that a lookup has deleted or changed, and the next load
	// has restored. Two edits look the same, so a further lookup must confirm the contradiction.
	suspects map[string]uint64
	warnedAt time.Time

	rows       int // after the last load
	deleted    int // rows that still had ticks, since the last load
	newlyAhead int // rows whose Since is in the future, since the last load
	findings   Findings
}

func newAudit(log *slog.Logger, now func() time.Time) *audit {
	return &audit{log: log, now: now, suspects: make(map[string]uint64),
		findings: Findings{FutureSince: make(map[string]time.Time)}}
}

// rowLoaded gets a row that a load has found to differ from the previous call or load. restored
// says that the row is as the previous load had it.
func (a *audit) rowLoaded(name string, digest uint64, restored bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.suspects, name)
	if restored {
		a.suspects[name] = digest
	}
}

// toVerify returns the suspects to look up after a load, sorted.
func (a *audit) toVerify() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Sorted(maps.Keys(a.suspects))[:min(len(a.suspects), maxNames)]
}

// verified gets the digests that a lookup has found for the names of toVerify.
func (a *audit) verified(names []string, found map[string]uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var example string
	for _, name := range slices.Backward(names) {
		if found[name] == a.suspects[name] {
			delete(a.suspects, name)
		} else {
			example = shortName(name)
		}
	}
	switch now := a.now(); {
	case example == "":
		clear(a.suspects)
		if a.findings.Contradicted > 0 {
			a.log.Info("schedule: the source's lookups agree with its loads again")
		}
	case now.Sub(a.warnedAt) >= warnInterval:
		a.warnedAt = now
		a.log.Warn("schedule: the source's lookups by name contradict its loads, so these rows may not"+
			" run; make the query with names return the same rows", "rows", len(a.suspects),
			"job", safetext.Text(example))
	}
	a.findings.Contradicted = len(a.suspects)
	a.findings.Example = example
}

// rowDeleted counts the deletion of a row that still had ticks.
func (a *audit) rowDeleted() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.deleted++
}

// sinceChanged gets the Since of a changed row, or zero if none applies.
func (a *audit) sinceChanged(name string, since time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	ahead := a.findings.FutureSince
	if since.IsZero() || since.Sub(a.now()) <= maxSinceLead {
		delete(ahead, name)
		return
	}
	if _, known := ahead[name]; !known {
		a.newlyAhead++
		if a.newlyAhead <= maxLoggedRows {
			a.log.Warn("schedule: a row's Since is in the future, and the row has no ticks until then;"+
				" check that its column has a time zone; for a later first tick use WithStartAt, but for a"+
				" free trial see docs/exactly-once.md#bill-each-customer",
				"job", safetext.Text(name), "since", since.UTC())
		}
	}
	ahead[name] = since
}

// loadEnded gets the number of rows after a successful load.
func (a *audit) loadEnded(rows int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, f := a.now(), &a.findings
	gone := min(a.deleted, a.rows-rows)
	emptied := rows == 0 && gone >= minEmptied
	if 2*gone > a.rows && (gone >= minVanished || emptied) {
		f.RowsBefore = max(f.RowsBefore, a.rows)
		f.VanishedAt = now
		a.log.Warn("schedule: most rows of the source have vanished, and their jobs have stopped; unless"+
			" they were deleted, check the query, its schema and its permissions",
			"rows", rows, "before", a.rows)
	}
	f.Vanished = f.RowsBefore - rows
	if f.Vanished <= rows || now.Sub(f.VanishedAt) > vanishedFor {
		f.Vanished = 0
		f.RowsBefore = 0
		f.VanishedAt = time.Time{}
	}
	maps.DeleteFunc(f.FutureSince, func(_ string, since time.Time) bool { return since.Before(now) })
	a.rows = rows
	a.deleted = 0
	a.newlyAhead = 0
}

func (a *audit) status() Findings {
	a.mu.Lock()
	defer a.mu.Unlock()
	findings := a.findings
	findings.FutureSince = maps.Clone(findings.FutureSince)
	return findings
}
