package jobstore_test

import (
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

func TestRosterHasTheReplicasThatAMajorityLists(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		join := func(id string, want map[string]string, wantAnswered bool) {
			f.t.Helper()
			got, answered := f.store.JoinRoster(f.t.Context(), id, "jobs of "+id, time.Minute)
			if !maps.Equal(got, want) || answered != wantAnswered {
				f.t.Errorf("%s got %v, %t, want %v, %t", id, got, answered, want, wantAnswered)
			}
		}
		join("a", nil, true)
		join("b", map[string]string{"a": "jobs of a"}, true)
		f.store.LeaveRoster("a")
		synctest.Wait()
		join("b", nil, true)
		f.nodes[0].Faults().Partition(true)
		join("a", map[string]string{"b": "jobs of b"}, true)
		f.nodes[1].Faults().Partition(true)
		join("a", nil, false)
	})
}

func TestPeekReadsRunLocksOnlyOnRequest(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		f.nodes[0].SetHash("ql:h:ql:job:report", map[string]string{"t1": "7 once ql1:test/1",
			"e2": "8 1 fail 1 1 ql1:test/1\n"}, time.Hour)
		f.nodes[0].Set("ql:run:report", "ql1:test/1", time.Minute)
		ticks := []jobstore.TickID{{Job: "report", At: 1}, {Job: "report", At: 2}, {Job: "new", At: 1}}
		for locks, holder := range map[bool]string{false: "", true: "ql1:test/1"} {
			got, err := f.store.Peek(f.t.Context(), 0, ticks, locks)
			if err != nil || got[0].Record.State != jobscript.StateOnce || got[0].Holder != holder ||
				got[1].Result.Fencing != 8 || got[2] != (jobscript.Peek{}) {
				f.t.Errorf("locks %t: got %+v, %v, want a record with holder %q, a result and nothing",
					locks, got, err, holder)
			}
		}
	})
}
