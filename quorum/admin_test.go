package quorum_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

func TestTheStandingOfANodeFollowsItsChecks(t *testing.T) {
	guarded(t, 1, func(l *lab) {
		n := l.nodes[0]
		if r := l.Standing(0); r.Err == nil || r.Reachable {
			t.Errorf("before any contact: %+v, want that it has not answered", r)
		}
		for _, step := range []struct {
			do        func()
			says      string
			reachable bool
		}{
			{func() {}, "restarted or flushed", true},
			{func() { time.Sleep(2 * ttl) }, "<nil>", true},
			{func() { n.Refuse("OOM full", "writable") }, "OOM", true},
			{func() { n.Refuse("") }, "<nil>", true},
			{func() { n.Faults().Partition(true) }, "no answer in time", false},
		} {
			step.do()
			checked := l.Check(l.t.Context(), 0)
			synctest.Wait()
			for _, r := range []quorum.NodeReport{checked, l.Standing(0)} {
				if !strings.Contains(fmt.Sprint(r.Err), step.says) || r.Reachable != step.reachable {
					t.Errorf("got %v, reachable %v; want %s, %v", r.Err, r.Reachable, step.says, step.reachable)
				}
			}
		}
	})
}
