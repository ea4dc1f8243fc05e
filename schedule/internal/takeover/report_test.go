package takeover

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// The leader has crashed, and the third node has restarted empty, 3 s after the tick.
func TestAStandbyWarnsOfATickWhoseMarkItSeesOnlyOnAMinority(t *testing.T) {
	t.Parallel()
	const old, tick, now = time.Hour, 3 * time.Hour, 3*time.Hour + 3*time.Second
	at := func(d time.Duration) clock.Reading { return clock.Reading{Wall: d, Mono: d} }
	marked, restarted := Node{Since: old, Mark: tick, By: "leader"}, Node{Since: now}
	for name, c := range map[string]struct {
		second   Node
		warnings int
	}{"on one node": {Node{Since: old}, 1}, "on two nodes": {marked, 0}} {
		standby := NewTracker(3, 500*time.Millisecond, 30*time.Second, at(tick))
		call, _ := standby.Begin("job", at(tick))
		first := standby.Check(call)
		standby.Observe(at(now), "", 0)
		standby.Learn([]Node{marked, c.second, restarted}, "")
		last := standby.Check(call)
		standby.End(call, last, errors.New("refused"))
		if got := standby.Reports(); first != Wait || last != Marked || len(got) != c.warnings {
			t.Errorf("%s: got the verdicts %v and %v, and the warnings %+v; want Wait, Marked and %d",
				name, first, last, got, c.warnings)
		}
	}
}
