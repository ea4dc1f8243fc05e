package schedule

import (
	"errors"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// Labels such as Q5 name the rules of the model in integration/model/request.

// recoverAll makes a job run every missed or interrupted tick that it may.
var recoverAll = []JobOption{WithAttempts(3), WithCatchUp(100, 24*time.Hour)}

func TestLostManualRunGetsNoFurtherAttempt(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		a := f.replica("a", hangs, recoverAll...)
		tick := f.trigger()
		f.wantFate(tick.At, FateRunning)
		a.crash()
		f.replica("b", succeeds, recoverAll...)
		if got := f.wantFate(tick.At, FateLost); got.Tick != tick || got.Replica != "a" {
			f.Errorf("got %#v, want %+v on a", got, tick)
		}
		f.sleepUntilTick(5 * time.Minute)
		f.wantRuns(2) // the manual run and the tick
		got := f.missed.all()
		if len(got) != 1 || !errors.Is(got[0].Err, ErrTickLost) || !got[0].Tick.Manual {
			f.Errorf("got the reports %+v, want one of a lost manual run", got)
		}
	})
}

// Q13. One node misses the rerun, and keeps the first run's record, which allows attempts.
func TestLostRerunGetsNoFurtherAttempt(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		a := f.replica("a", inTurn(fails, hangs), recoverAll...)
		f.sleepUntilTick(time.Second)
		f.refuse("commit", 2)
		tick := f.rerun()
		f.refuse("commit")
		a.crash()
		f.replica("b", succeeds, recoverAll...)
		f.sleepUntilTick(5 * time.Minute)
		f.wantRuns(2)
		f.wantFate(f.tick, FateLost)
		if again := f.rerun(); again.Attempt != tick.Attempt+1 {
			f.Errorf("got %+v after %+v, want the next attempt", again, tick)
		}
		f.wantFate(f.tick, FateSucceeded)
	})
}

// The nodes take the first commit, but their replies are lost.
func TestRequestRunsOnceIfRepliesToCommitAreLost(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.when = halfPast()
		r := f.replica("a", succeeds)
		f.afterFirst("commit", func() {
			r.faults(func(l *fakenode.Faults) { l.LoseReplies(fakenode.Always) })
			time.AfterFunc(2*time.Second, func() { r.faults((*fakenode.Faults).Clear) })
		})
		tick := f.trigger()
		f.replica("b", succeeds)
		time.Sleep(time.Minute)
		f.wantRuns(1)
		f.wantFate(tick.At, FateSucceeded)
	})
}

// The replica knows that it has not started the run, but that does not make the run a missed tick.
func TestAbandonedManualRunIsNotCaughtUp(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		r := f.replica("a", succeeds, recoverAll...)
		f.afterFirst("commit", func() {
			r.faults(func(l *fakenode.Faults) { l.LoseReplies(fakenode.Always) })
			time.AfterFunc(5*time.Second, func() { r.faults((*fakenode.Faults).Clear) })
		})
		tick, err := Trigger(f.within(2*time.Second), f.operator.Client, "job")
		f.must(err)
		f.sleepUntilTick(5 * time.Minute)
		f.wantRuns(1) // the scheduled tick
		f.wantFate(tick.At, FateLost)
	})
}

// rerunRequest returns the request that Rerun would store now.
func (f *requestFixture) rerunRequest(last TickRecord) jobscript.Control {
	now := time.Now()
	return jobscript.Control{Version: now.UnixMicro(), Expires: now.Add(time.Minute).UnixMilli(),
		Kind: jobscript.ControlRerun,
		At:   f.tick.UnixMilli(), Job: "job",
		Replaces: last.Tick.Token, Attempt: last.Tick.Attempt + 1}
}

// Q2. The nodes that had the run's record restart, and a replica offers the request back to them.
func TestRequestDoesNotRunAgainAfterDataLoss(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.when = halfPast()
		f.replica("a", succeeds)
		f.trigger()
		for _, n := range f.nodes {
			n.RestartEmpty()
		}
		time.Sleep(time.Second)
		f.replica("b", succeeds)
		time.Sleep(time.Minute)
		f.wantRuns(1)
	})
}

// Q3. Such a node could take the commit, restart, and still appear older than the request.
func TestNodeWhoseClockIsBeforeRequestGetsNoCommit(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		f.nodes[0].StepClock(-time.Second) // early, so that the node votes again by the rerun
		f.replica("a", inTurn(fails))
		f.sleepUntilTick(time.Minute)
		before := f.nodes[0].Count("commit")
		f.rerun()
		if got := f.nodes[0].Count("commit") - before; got != 0 {
			f.Errorf("the node with the late clock got %d commits, want none", got)
		}
	})
}

// Q5, Q11. The first rerun runs with its record on nodes 0 and 1. A second one overwrites that on
// node 0 only, so no record is on a majority, and the first request appears unserved.
func TestSupersededRequestNeitherRunsAgainNorIsNotStarted(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		a := f.replica("a", fails)
		f.sleepUntilTick(time.Second)
		first, slow := f.rerunRequest(f.wantFate(f.tick, FateFailed)), f.client("slow operator")
		f.refuse("commit", 2)
		f.afterFirst("claim", func() { slow.disconnect() })
		done := f.startRerun(f.Context(), slow)
		time.Sleep(time.Second)
		f.wantRuns(2)
		f.rerunOnOneNode(a, 0)
		f.replica("b", fails).server.serveRequest(first)
		slow.reconnect()
		f.wantError((<-done).err, ErrTickTaken)
		time.Sleep(time.Minute)
		f.wantRuns(2)
	})
}

// Q6. A rerun has run with its record on nodes 0 and 1, and node 1 has restarted since. A later
// request that still names the first run must not overwrite the last copy of that record.
func TestRequestKeepsLastCopyOfPossibleRun(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		a := f.replica("a", fails)
		f.sleepUntilTick(time.Second)
		stale := f.wantFate(f.tick, FateFailed)
		f.refuse("commit", 2)
		f.rerun()
		f.refuse("commit")
		f.nodes[1].RestartEmpty()
		time.Sleep(time.Minute)
		a.links[2].Faults().DelayReplies(fakenode.Fixed(time.Millisecond)) // the claim hears node 0
		a.server.serveRequest(f.rerunRequest(stale))
		time.Sleep(time.Minute)
		f.wantRuns(2)
		f.rerun() // a request that names the rerun is not blocked
		f.wantRuns(3)
	})
}

// Q12. The first run's record and result are on nodes 0 and 1, and on node 0 only. A rerun that
// never starts overwrites both on node 0, so the tick appears free.
func TestRerunOnMinorityCausesNoFirstRun(t *testing.T) {
	t.Parallel()
	for name, opts := range map[string][]JobOption{
		"within Grace": {WithGrace(10 * time.Minute)},
		"catch-up":     {WithCatchUp(1, time.Hour)},
		"report":       nil,
	} {
		t.Run(name, func(t *testing.T) {
			withRequests(t, func(f *requestFixture) {
				a := f.replica("a", fails, opts...)
				f.nodes[1].Refuse("ERR refused by the test", "result")
				f.nodes[2].Refuse("ERR refused by the test", "result", "commit")
				f.sleepUntilTick(2 * time.Minute) // until the replica no longer resends the result
				f.rerunOnOneNode(a, 0)
				f.replica("b", succeeds, opts...)
				f.sleepUntilTick(20 * time.Minute)
				f.wantRuns(1)
				for _, e := range f.missed.all() {
					if errors.Is(e.Err, ErrTickMissed) {
						f.Errorf("a tick that ran was reported: %v", e.Err)
					}
				}
			})
		})
	}
}

// Q14 to Q17. Node 2 misses a rerun whose replica then dies, and keeps the older failure.
func TestOlderResultDoesNotHideLostRerun(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*requestFixture){
		"Q14 all nodes answer": func(*requestFixture) {},
		"Q15 a node is down":   func(f *requestFixture) { f.nodes[0].Faults().Down(true) },
		"Q16 a node restarts": func(f *requestFixture) {
			f.nodes[0].RestartEmpty()
			f.replica("b", succeeds)
		},
		"Q17 a later rerun reaches one node": func(f *requestFixture) {
			f.rerunOnOneNode(f.replica("b", succeeds), 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRequests(t, func(f *requestFixture) {
				a := f.replica("a", inTurn(fails, hangs))
				f.sleepUntilTick(time.Second)
				f.refuse("commit", 2)
				tick := f.rerun()
				f.refuse("commit")
				a.crash()
				fault(f)
				time.Sleep(10 * time.Second)
				if got := f.wantFate(f.tick, FateLost).Tick; got != tick {
					f.Errorf("got %+v, want the rerun %+v", got, tick)
				}
			})
		})
	}
}

// Q18. Node 2 misses a rerun, and keeps the second attempt of the first run. A replica then closes
// the lost rerun, and node 2 stores that attempt inside the new result.
func TestOlderAttemptDoesNotHideLostRerun(t *testing.T) {
	withRequests(t, func(f *requestFixture) {
		for _, name := range []string{"a", "b"} {
			r := f.replica(name, hangs, WithAttempts(2))
			time.Sleep(time.Minute)
			r.crash()
		}
		c := f.replica("c", hangs, WithAttempts(2))
		time.Sleep(time.Minute)
		f.wantFate(f.tick, FateLost)
		f.refuse("commit", 2)
		tick := f.rerun()
		f.refuse("commit")
		c.crash()
		f.replica("d", succeeds, WithAttempts(2))
		time.Sleep(5 * time.Minute)
		f.wantRuns(3)
		if got := f.wantFate(f.tick, FateLost).Tick; got != tick || tick.Attempt != 3 {
			f.Errorf("got %+v, want the rerun %+v as attempt 3", got, tick)
		}
	})
}
