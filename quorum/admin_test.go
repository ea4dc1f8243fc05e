package quorum_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
)

func TestCachedReportFollowsChecks(t *testing.T) {
	withGuardedEngine(t, 1, func(f *fixture) {
		n := f.nodes[0]
		if r := f.CachedReport(0); r.Err == nil || r.Reachable {
			t.Errorf("before any contact: %+v, want an error and unreachable", r)
		}
		for _, step := range []struct {
			do        func()
			want      string
			reachable bool
		}{
			{func() {}, "restarted or flushed", true},
			{func() { time.Sleep(2 * ttl) }, "<nil>", true},
			{func() { n.Refuse("OOM full", "writable") }, "OOM", true},
			{func() { n.Refuse("") }, "<nil>", true},
			{func() { n.Faults().Partition(true) }, "no answer in time", false},
		} {
			step.do()
			checked := f.Check(f.t.Context(), 0)
			synctest.Wait()
			for _, r := range []quorum.NodeReport{checked, f.CachedReport(0)} {
				if !strings.Contains(fmt.Sprint(r.Err), step.want) || r.Reachable != step.reachable {
					t.Errorf("got %v, reachable %v; want %s, %v", r.Err, r.Reachable, step.want, step.reachable)
				}
			}
		}
	})
}

// A program outside the module cannot set Settings.Clock.
func TestEngineWithoutAClockReturnsAnError(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		e := quorum.New([]redisnode.Node{fakenode.New("a:1")}, quorum.Settings{NodeTimeout: timeout})
		defer e.Close(t.Context())
		out := e.Acquire(t.Context(), quorum.Claim{Name: "a", Token: "t", TTL: ttl})
		if !strings.Contains(fmt.Sprint(out.Err), "use redlock.New") {
			t.Errorf("got %v, want an error that names redlock.New", out.Err)
		}
	})
}
