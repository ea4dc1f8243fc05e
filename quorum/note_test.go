package quorum_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
)

// noteOf is the end of a run that began just now.
func noteOf(job string) quorum.Note {
	now := time.Now()
	return quorum.Note{Job: job, Plan: script.Plan{Keep: 20, Grace: time.Second, Words: "every day"},
		Tick: now.UnixMilli(), Course: script.Course{Fencing: uint64(now.UnixMicro()), Attempt: 1,
			Outcome: script.OutcomeOK, Began: now, Owner: "ql1:lab/1"}}
}

// Nobody waits for a note: with one, a release takes as long as without, and as many batches.
func TestANoteLeavesWithTheReleaseBehindIt(t *testing.T) {
	t.Parallel()
	for name, trip := range map[string]time.Duration{"near": 500 * time.Microsecond,
		"far away": 20 * time.Millisecond} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, 1, func(l *lab) {
				node, _ := l.farTap(trip)
				h := l.won("ql:run:job").Hold
				time.Sleep(time.Second)
				met, began := len(node.batches()), time.Now()
				l.Note(noteOf("job"))
				synctest.Wait() // what does not wait for the release is under way by now
				l.release(h)
				if took := time.Since(began); took != trip {
					t.Errorf("the release took %v, want one round trip of %v", took, trip)
				}
				time.Sleep(time.Second)
				if sizes := node.batches()[met:]; !slices.Equal(sizes, []int{2}) {
					t.Errorf("batches of %d messages, want both in one", sizes)
				}
			})
		})
	}
}

func TestANoteAloneLeavesSoon(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		for i := range 200 {
			l.Note(noteOf("job " + string(rune('a'+i))))
		}
		time.Sleep(2 * time.Millisecond)
		for i := range l.nodes {
			if got := l.count(i, "note"); got != 200 {
				t.Errorf("node %d has %d of 200 notes after 2 ms", i, got)
			}
		}
	})
}

// A reader gets what this client has noted before, also if that has not left yet.
func TestAReaderWaitsForTheNotesBeforeIt(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		l.Note(noteOf("job"))
		h, errs, err := l.ReadTicks(l.t.Context(), "job", 5)
		if len(h.Ticks) != 1 || h.Ticks[0].Fate != quorum.FateDone || errs != nil || err != nil {
			t.Errorf("got %+v, %v, %v, want the run", h, errs, err)
		}
	})
}

func TestANodeThatWasAwayGetsTheNotesOfTheLastMinute(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		node := l.nodes[1]
		node.Faults().Down(true)
		l.Note(noteOf("early"))
		time.Sleep(50 * time.Second)
		l.Note(noteOf("late"))
		time.Sleep(20 * time.Second)
		node.Faults().Down(false)
		time.Sleep(5 * time.Second)
		for job, want := range map[string]bool{"early": false, "late": true} {
			if got := node.Hash("ql:h:ql:job:"+job) != nil; got != want {
				t.Errorf("the note about %s is there: %v, want %v", job, got, want)
			}
		}
		before := node.Count("note")
		node.SetHash("ql:h:ql:job:job", map[string]string{"e1": "9 1 ok 1 1 x\n"}, time.Hour)
		n := noteOf("job")
		n.Tick, n.Course.Fencing = 1, 8 // refused, and that is an answer
		l.Note(n)
		time.Sleep(5 * time.Second)
		if got := node.Count("note") - before; got != 1 {
			t.Errorf("a note that was refused was sent %d times", got)
		}
	})
}

func TestAConfirmedNoteIsReadWithANodeDown(t *testing.T) {
	inBubble(t, 3, func(l *lab) {
		ctx, note := l.t.Context(), noteOf("job")
		if ok, err := l.ConfirmNote(ctx, note); !ok {
			t.Fatalf("not confirmed: %v", err)
		}
		synctest.Wait()
		l.nodes[0].Faults().Down(true)
		r, err := l.ReadJob(ctx, "job")
		if reads := r.Tick(note.Tick, 0); err != nil || !r.Answered() || reads[0].Answered || !reads[1].Ended {
			t.Errorf("got %+v, %v; want the end from the nodes that are up", reads, err)
		}
		if jobs, _, err := l.ReadJobs(ctx); err != nil || len(jobs) != 1 {
			t.Errorf("got %+v, %v; want the job", jobs, err)
		}
		l.nodes[1].Faults().Down(true)
		if ok, _ := l.ConfirmNote(ctx, note); ok {
			t.Error("confirmed by one of three nodes")
		}
	})
}
