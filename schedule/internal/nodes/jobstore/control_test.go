package jobstore_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

const controlHash = "ql:h:ql:control"

func pauseOf(job string, version int64) jobscript.Control {
	return jobscript.Control{Kind: jobscript.ControlPause, Job: job, Version: version, Since: 1000,
		By: "test"}
}

// write writes control records, which all nodes must accept.
func (f *fixture) write(records ...jobscript.Control) {
	f.t.Helper()
	if errs, err := f.store.WriteControls(f.t.Context(), records...); errs != nil || err != nil {
		f.t.Fatalf("WriteControls: %v, %v", errs, err)
	}
}

func TestControlsAreWrittenPolledAndRead(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		var records []jobscript.Control
		for i := range 300 { // more than one command holds
			records = append(records, pauseOf(fmt.Sprint(i), 1))
		}
		f.write(records...)
		f.nodes[2].Delete(controlHash)
		before := f.count(0, "control")
		polled, _, _ := f.store.PollControls(f.t.Context())
		if stamps := polled.Stamps(); stamps[0] == 0 || stamps[2] != 0 || len(polled.Newest()) != 0 ||
			f.count(0, "control") != before+1 || !polled.Now().Equal(time.Now()) {
			t.Errorf("poll: got the stamps %v at %v, want one short reply per node", stamps, polled.Now())
		}
		read, _, _ := f.store.ReadControls(f.t.Context())
		if all, lacking := read.Merge(nil); len(all) != 300 || len(lacking) != 300 ||
			!slices.Equal(read.Stamps(), polled.Stamps()) {
			t.Errorf("got %d records, %d lacking, stamps %v", len(all), len(lacking), read.Stamps())
		}
		read, _, _ = f.store.ReadControls(f.t.Context(), records[7].ControlKey)
		if len(read.Newest()) != 1 {
			t.Errorf("got %d records, want the one that was asked for", len(read.Newest()))
		}
	})
}

func TestControlsFullOnlyIfNoNodeWrote(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.write(pauseOf(strings.Repeat("x", 256<<10-50), 1))
		_, err := f.store.WriteControls(f.t.Context(), pauseOf("j", 1))
		if !errors.Is(err, jobstore.ErrControlsFull) {
			t.Errorf("all nodes are full: got %v, want ErrControlsFull", err)
		}
		f.nodes[0].Delete(controlHash)
		errs, err := f.store.WriteControls(f.t.Context(), pauseOf("j", 1))
		if err != nil || len(errs) != 2 {
			t.Errorf("one node has room: got %v, %v; want the errors of two nodes only", errs, err)
		}
	})
}

func TestClaimReturnsTheNewestPause(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.write(pauseOf("j", 1))
		newer := pauseOf("j", 2)
		f.nodes[0].SetHash(controlHash, map[string]string{newer.Field(): newer.Value()}, time.Hour)
		f.nodes[1].Faults().DelayReplies(func() time.Duration { return time.Millisecond })
		f.nodes[2].Faults().DelayReplies(func() time.Duration { return time.Millisecond })
		at := time.Now()
		out := f.claim(at)
		if out.Pause != newer.Pause() {
			t.Errorf("got %+v, want %+v", out.Pause, newer.Pause())
		}
		closed, _ := f.store.CloseTicks(f.t.Context(), jobstore.Closing{Job: "j", Token: out.Token,
			Fencing: out.Fencing, Ticks: []int64{at.UnixMilli()}, Paused: true, Retention: time.Hour,
			Started: out.Started, TTL: time.Second}, out.Voters)
		h, _, _ := f.store.ReadTicks(f.t.Context(), "j", 1)
		if !closed || h.Ticks[0].Status != ledger.StatusPaused || h.Pause.Version != 2 {
			t.Errorf("closed: %v, history %+v; want a paused tick and the pause", closed, h)
		}
	})
}

func TestWatchControls(t *testing.T) {
	for name, healthChecks := range map[string]bool{"shared": true, "own connections": false} {
		t.Run(name, func(t *testing.T) {
			withEngine(t, 3, func(f *fixture) {
				if healthChecks {
					f.group.StartHealthChecks()
				}
				var first, second atomic.Int32
				want := func(when string, wantFirst, wantSecond int32) {
					t.Helper()
					synctest.Wait()
					if a, b := first.Swap(0), second.Swap(0); a != wantFirst || b != wantSecond {
						t.Errorf("%s: got %d and %d calls, want %d and %d", when, a, b, wantFirst, wantSecond)
					}
				}
				stopFirst := f.store.WatchControls(func() { first.Add(1) })
				want("subscribed", 3, 0)
				stopSecond := f.store.WatchControls(func() { second.Add(1) })
				f.write(pauseOf("j", 1))
				want("a change", 3, 3)
				f.write(pauseOf("j", 1))
				want("no change", 0, 0)
				stopFirst()
				f.nodes[0].BreakListeners()
				want("a reconnect", 0, 1)
				stopSecond()
				synctest.Wait()
				if n := f.nodes[0].Listeners()["ql:free:ql:control"]; n != 0 {
					t.Errorf("%d subscribers are left", n)
				}
				f.store.WatchControls(func() {}) // Close must end this one
			})
		})
	}
}

// The commit and the answer use the same clock, so they agree even at the deadline.
func TestRequestAtItsDeadline(t *testing.T) {
	for late, want := range map[time.Duration]ledger.AnswerVerdict{
		0: ledger.AnswerBegun, time.Millisecond: ledger.AnswerNotStarted} {
		t.Run(late.String(), func(t *testing.T) {
			withEngine(t, 3, func(f *fixture) {
				now := time.Now()
				req := jobscript.Control{Version: now.UnixMicro(), Expires: now.UnixMilli() + 100,
					Kind: jobscript.ControlRun,
					At:   now.UnixMilli(), Job: "j"}
				out := f.store.Claim(f.t.Context(), jobstore.Claim{Name: job, TTL: time.Second, Tick: req.At,
					Token: ledger.RequestOwner(vote.NewToken("test"), req), Retention: time.Hour,
					Deadline: now.Add(timeout)})
				decision := ledger.DecideRequest(req, out.Reads, func(string) bool { return false })
				time.Sleep(100 * time.Millisecond)
				if got := f.store.ReadAnswer(f.t.Context(), req); got.Verdict != ledger.AnswerPending {
					t.Errorf("at the deadline: got %+v, want pending", got)
				}
				time.Sleep(late)
				committed, _, _ := f.store.CommitTick(f.t.Context(), jobstore.Commit{Name: job,
					Token: out.Token,
					Tick:  req.At, Fencing: out.Fencing, State: jobscript.StateOnce, Retention: time.Hour,
					Deadline: req.Expires, Started: out.Started, TTL: time.Second}, decision.Nodes)
				got := f.store.ReadAnswer(f.t.Context(), req)
				if got.Verdict != want || committed != (late == 0) {
					t.Errorf("got %+v, committed: %v; want the verdict %d", got, committed, want)
				}
			})
		})
	}
}

func TestClaimReadsWhatARequestNeeds(t *testing.T) {
	withEngine(t, 1, func(f *fixture) {
		at := time.Now()
		f.nodes[0].SetHash("ql:h:"+job,
			map[string]string{"low": "5", fmt.Sprint("t", at.UnixMilli()): "7 once x"}, time.Hour)
		if got := f.claim(at).Reads[0]; got.Fencing != 7 || got.PrunedUpTo != 5 {
			t.Errorf("got %+v, want the fencing token 7 and ticks pruned up to 5", got)
		}
	})
}

func TestARepairFitsAlthoughNoNewPauseDoes(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		f.write(pauseOf(strings.Repeat("x", 256<<10-50), 1))
		pause := pauseOf("j", 1)
		f.store.RepairControls(f.t.Context(), []jobscript.Control{pause})
		if read, _, _ := f.store.ReadControls(f.t.Context(), pause.ControlKey); len(read.Newest()) != 1 {
			t.Errorf("got %v, want the repaired pause", read.Newest())
		}
	})
}

func TestOneAppendOnlyFileIsEnough(t *testing.T) {
	withEngine(t, 3, func(f *fixture) {
		for i, n := range f.nodes {
			n.SetServerConfig(fakenode.ServerConfig{NoAOF: true})
			if got, want := f.store.LacksAppendOnlyFile(f.t.Context()), i == 2; got != want {
				f.t.Errorf("%d of 3 nodes lack the file: got %v, want %v", i+1, got, want)
			}
		}
	})
}
