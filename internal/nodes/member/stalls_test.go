package member

import (
	"testing"
	"time"
)

func TestShortStallsExcuseANodeForOneTimeout(t *testing.T) {
	t.Parallel()
	const timeout, throttled = 3 * time.Second, 900 * time.Millisecond
	var s stalls
	now := time.Now()
	want := func(what string, late time.Duration, excused int) {
		got := 0
		for range 10 {
			now = now.Add(time.Second)
			if s.excuse(now, late, timeout) {
				got++
			}
		}
		if got != excused {
			t.Errorf("%s: %d of 10 excused the node, want %d", what, got, excused)
		}
	}
	want("timers on time", maxTimerDelay, 0)
	want("short stalls", throttled, 3)
	s.reset()
	want("short stalls after an answer", throttled, 3)
	want("freezes", minFreeze, 10)
}
