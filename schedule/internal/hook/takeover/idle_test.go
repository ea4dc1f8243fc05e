package takeover

import (
	"testing"
	"time"
)

func TestAnIdleLeaderIsReportedOnlyOnProof(t *testing.T) {
	t.Parallel()
	const start = time.Hour + 5*time.Second
	for name, c := range map[string]struct {
		reports int
		node    func(call time.Duration) Node // as read after the call
	}{
		"no new mark": {1, func(time.Duration) Node { return Node{Holder: "a", Asked: start} }},
		"no leader":   {0, func(time.Duration) Node { return Node{Asked: start} }},
		"a new leader each time": {0, func(call time.Duration) Node {
			return Node{Holder: call.String(), Asked: start}
		}},
		"the marks are lost": {0, func(call time.Duration) Node {
			return Node{Holder: "a", Since: call + time.Second}
		}},
		"the leader's clock is behind": {0, func(call time.Duration) Node {
			return Node{Holder: "a", Asked: call - time.Minute}
		}},
		"every fifth tick runs": {1, func(call time.Duration) Node {
			return Node{Holder: "a", Asked: call.Truncate(5 * time.Minute)}
		}},
	} {
		w := NewIdleWatch(1, time.Second/2, start)
		reports := 0
		for call := 61 * time.Minute; call < 2*idleMemory; call += time.Minute {
			w.Ask("job", call)
			report := w.Learn([]Node{c.node(call)}, call+startDelay)
			if report != nil {
				reports++
			}
		}
		if reports != c.reports {
			t.Errorf("%s: %d reports, want %d", name, reports, c.reports)
		}
	}
}
