package source

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/validate"
)

// A Host turns rows into jobs. Put, Keep, StopInvalid, Stop and Deleted are called one at a time.
type Host[R any] interface {
	Name(row R) string
	Tags(row R) []string
	// Digest returns a hash of everything in the row that Put checks. It must be fast.
	Digest(row R) uint64

	// Put gets a row that is new or has another digest. It returns why the row is invalid.
	Put(row R) error
	// Keep gets a valid row that is unchanged.
	Keep(row R)
	// StopInvalid gets the name of a row that is invalid.
	StopInvalid(name string)
	// Stop gets the name of a row that is deleted. Deleted follows.
	Stop(name string)
	Deleted(name string)
	// Since returns the Since that applies to a row that Put has accepted, or zero.
	Since(row R) time.Time
	// HasTicks reports whether the named row has ticks in the future.
	HasTicks(name string) bool
	// Loaded is called after each successful load. It must not block.
	Loaded()
}

// An entry is what the last applied call said about a name.
type entry struct {
	call            uint64
	digest          uint64
	loaded          uint64 // the digest in the last load
	present, usable bool   // there is a row; it is valid
}

// A table remembers the rows that the Host has.
type table[R any] struct {
	host   Host[R]
	health *health
	audit  *audit

	// mu guards the fields below, and the calls of the Host. It is held for one row at a time, so
	// that a long load does not delay lookups.
	mu sync.Mutex
	// entries keeps a name that a lookup found absent until the next load, against earlier calls.
	entries  map[string]entry
	lastLoad uint64 // the newest load that is being applied or has been
}

// These values take the place of a row's position in the result of a call.
const (
	absent    = -1
	duplicate = -2
)

var errDuplicate = validate.Errorf("the source has several rows with this name")

// apply applies the rows that a call has returned for names, or for all rows if names is nil. It
// stops early if ctx ends.
func (t *table[R]) apply(ctx context.Context, call uint64, names []string, rows []R) {
	isLoad := names == nil
	var positions map[string]int
	if isLoad {
		positions = t.beginLoad(call, len(rows))
	} else {
		positions = make(map[string]int, len(names))
		for _, name := range names {
			positions[name] = absent
		}
	}
	for i, row := range rows {
		switch earlier, wanted := positions[t.host.Name(row)]; {
		case wanted && earlier != absent:
			positions[t.host.Name(row)] = duplicate
		case wanted || isLoad:
			positions[t.host.Name(row)] = i
		}
	}
	for name, i := range positions {
		if ctx.Err() != nil {
			return
		}
		t.applyRow(call, name, rows, i)
	}
}

// firstRow returns the first of names that has a row, or "".
func (t *table[R]) firstRow(names []string) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, name := range names {
		if t.entries[name].present {
			return name
		}
	}
	return ""
}

// beginLoad returns all known names as absent.
func (t *table[R]) beginLoad(call uint64, rows int) map[string]int {
	positions := make(map[string]int, rows)
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lastLoad = max(t.lastLoad, call)
	for name := range t.entries {
		positions[name] = absent
	}
	return positions
}

// applyRow applies rows[i], unless a later call has decided about the name.
func (t *table[R]) applyRow(call uint64, name string, rows []R, i int) {
	next := entry{call: call, present: i != absent}
	if i >= 0 {
		next.digest = t.host.Digest(rows[i])
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	last, known := t.entries[name]
	absentFromLaterLoad := !known && t.lastLoad > call
	if last.call > call || absentFromLaterLoad {
		return
	}
	if call == t.lastLoad {
		next.loaded = next.digest
		if next.digest != last.digest || next.digest != last.loaded {
			restored := i >= 0 && next.digest == last.loaded
			t.audit.rowLoaded(name, next.digest, restored)
		}
	} else {
		next.loaded = last.loaded
	}
	switch {
	case next.present == last.present && next.digest == last.digest:
		next.usable = last.usable
		if next.usable {
			t.host.Keep(rows[i])
		}
	case i == absent:
		t.deleteRow(name)
	case i == duplicate:
		t.rejectRow(name, last, nil, errDuplicate)
	default:
		next.usable = t.putRow(name, last, rows[i])
	}
	if !next.present && call == t.lastLoad {
		delete(t.entries, name)
	} else {
		t.entries[name] = next
	}
}

// putRow passes a new or changed row to the Host, and reports whether it is valid.
func (t *table[R]) putRow(name string, last entry, row R) bool {
	if err := t.host.Put(row); err != nil {
		t.rejectRow(name, last, t.host.Tags(row), err)
		return false
	}
	t.audit.sinceChanged(name, t.host.Since(row))
	t.health.rowChanged(name, rowsAdded(last), nil, nil)
	return true
}

// rejectRow stops the job of an invalid row.
func (t *table[R]) rejectRow(name string, last entry, tags []string, reason error) {
	t.host.StopInvalid(name)
	t.audit.sinceChanged(name, time.Time{})
	t.health.rowChanged(name, rowsAdded(last), tags, reason)
}

// deleteRow stops the job of a row that is gone.
func (t *table[R]) deleteRow(name string) {
	if t.host.HasTicks(name) {
		t.audit.rowDeleted()
	}
	t.audit.sinceChanged(name, time.Time{})
	t.host.Stop(name)
	t.host.Deleted(name)
	t.health.rowChanged(name, -1, nil, nil)
}

// rowsAdded returns how much the number of rows grows if a row follows the given entry.
func rowsAdded(last entry) int {
	if last.present {
		return 0
	}
	return 1
}
