package wrapper_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/testing/lockertest"
)

func TestOnlyATaskOfSeveralTicksGetsTheAdviceToCancel(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		replicas int
		takes    time.Duration
		advised  bool
	}{
		{1, 150 * time.Second, false},
		{3, 150 * time.Second, false},
		{1, 20 * time.Minute, true},
		{3, 20 * time.Minute, true},
	} {
		t.Run(fmt.Sprint(c.replicas, " ", c.takes), func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var all []*program
				for i := range c.replicas {
					all = append(all, f.program(fmt.Sprint("web-", i)))
					all[i].add(lockertest.EveryMinute(), c.takes)
				}
				f.UntilMinute(19)
				var lines []string
				for _, p := range all {
					lines = append(lines, p.log.Lines("quorumlock cancel")...)
					_ = p.Shutdown() // times out during a run
				}
				time.Sleep(c.takes) // the task ignores the stop
				if advised := len(lines) > 0; advised != c.advised {
					f.Errorf("got %q, want the advice: %v", lines, c.advised)
				}
			})
		})
	}
}
