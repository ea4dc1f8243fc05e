package redlock

import (
	"runtime"
	"testing"
	"weak"
)

// A line lasts as long as somebody stands in it, which can be for ever. So it must not keep the
// places of those who have left.
func TestALineForgetsWhoHasLeft(t *testing.T) {
	t.Parallel()
	var all waitQueues
	var left []weak.Pointer[queueEntry]
	last := all.join("k")
	for range 100 {
		next := all.join("k")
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
		t.Errorf("%d of %d places are kept, want that of the one who stands there", kept, len(left))
	}
	all.leave("k", last)
}
