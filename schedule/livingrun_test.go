package schedule

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestAHistoryIsTrueWhileATickIsSkippedAndWhileARunEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		for _, n := range f.nodes.Nodes() {
			n.Delay(2 * time.Millisecond)
		}
		r := f.replica("a", 0)
		_, err := r.Add("job", everyMinute(), func(context.Context, Tick) error {
			time.Sleep(90 * second)
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		r.Start()
		defer f.stop([]*replica{r})
		read, at := f.reader(), untilMinute(0)
		// follow reads the history for 100 ms around a moment, which goes through these states.
		follow := func(moment time.Time, states ...string) {
			time.Sleep(time.Until(moment.Add(-10 * time.Millisecond)))
			for range 50 {
				got := read.fates("job")
				for len(states) > 0 && states[0] != got {
					states = states[1:]
				}
				if len(states) == 0 {
					t.Errorf("at %v the history says %q", time.Since(at), got)
					return
				}
			}
			if len(states) > 1 {
				t.Errorf("got %q in the end, want %q", states[0], states[len(states)-1])
			}
		}
		follow(at.Add(time.Minute), "runs", "open runs", "skipped runs")
		follow(at.Add(90*second), "skipped runs", "skipped done")
	})
}
