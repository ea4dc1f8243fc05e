package redlock

import (
	"runtime"
	"testing"
	"time"
	"weak"
)

// A wait queue that never empties lives indefinitely, so it must not keep removed entries in
// memory.
func TestWaitQueueDropsRemovedEntries(t *testing.T) {
	t.Parallel()
	var all waitQueues
	var left []weak.Pointer[queueEntry]
	last := all.join("k", time.Now())
	for range 100 {
		next := all.join("k", time.Now())
		all.leave("k", last)
		last = next
		left = append(left, weak.Make(next))
	}
	runtime.GC()
	kept := 0
	for _, p := range left {
		if p.Value() != nil {
			kept++
		}
	}
	if kept != 1 {
		t.Errorf("%d of %d entries are still in memory, want only the queued entry", kept, len(left))
	}
	all.leave("k", last)
}
