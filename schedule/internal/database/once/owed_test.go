package once_test

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
)

// wantOwed checks what a replica shows of the job "bill".
func (s *service) wantOwed(r *schedule.Scheduler, ticks int, cause string) {
	s.Helper()
	for _, j := range r.Jobs() {
		if j.Name != "bill" {
			continue
		}
		if j.OwedTicks != ticks || j.OwedCause != cause || j.Owed.IsZero() != (ticks == 0) {
			s.Errorf("got %+v, want %d owed ticks, and the cause %q", j, ticks, cause)
		}
		return
	}
	s.Error(`the replica lacks the job "bill"`)
}

// wantReported checks how many owed ticks of "bill" the nodes show.
func (s *service) wantReported(want int) {
	s.Helper()
	h, err := schedule.ReadHistory(s.Context(), s.operator, "bill")
	if s.must(err); h.OwedTicks != want {
		s.Errorf("at %v: got %d owed ticks, want %d", time.Now().UTC(), h.OwedTicks, want)
	}
}

func TestOwedTicksAreCountedUpToAThousand(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(0, errBroken))
		s.backfill(-2000)
		r := s.start(1)
		until(0.1)
		s.wantOwed(r, 1000, "run")
		s.wantReported(1000)
	})
}

// The tick becomes due at minute 1, and its run takes an hour.
func TestNodesShowOwedTicksThatNeedAttention(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		when    gocron.JobDefinition
		prepare func(*service)
		at      float64
		want    int
	}{
		"a paused tick": {every(1), (*service).pause, 1.05, 1},
		"a tick whose database is down": {every(1), func(s *service) {
			s.store.Load().Fail(errBroken)
		}, 1.05, 1},
		"a second tick": {gocron.DurationJob(20 * time.Second), func(*service) {}, 1.45, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(0.8)
				s.define(s.added, "bill", c.when, takes(time.Hour, nil))
				s.start(1)
				until(0.9)
				c.prepare(s)
				until(c.at)
				s.wantReported(c.want)
			})
		})
	}
}

func TestReportThatNoNodeHasStoredIsRepeated(t *testing.T) {
	inBubble(t, func(s *service) {
		s.useFakeNode()
		s.define(s.added, "bill", every(1), nil)
		s.start(1)
		until(0.9)
		s.pause()
		s.node.Refuse("ERR broken", "owed")
		until(1.1)
		s.node.Refuse("", "owed")
		until(1.4)
		s.wantReported(1)
	})
}

// The job is deleted at minute 1.5 or 3.5.
func TestDeletedRowWarnsUnlessItsOnlyOwedTickIsRunning(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		run      runFunc
		paused   bool
		deleted  float64
		warnings int
	}{
		"its tick is running":          {run: takes(time.Hour, nil), deleted: 1.5},
		"its tick has failed":          {run: takes(0, errBroken), deleted: 1.5, warnings: 1},
		"its tick is paused":           {paused: true, deleted: 1.5, warnings: 1},
		"ticks wait for a running one": {run: takes(time.Hour, nil), deleted: 3.5, warnings: 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.define(s.rows, "bill", every(1), c.run)
				s.start(1)
				until(0.5)
				if c.paused {
					s.pause()
				}
				until(c.deleted)
				s.putRow(nil)
				until(c.deleted + 0.1)
				s.wantLog(c.warnings, "WARN.*row vanished")
			})
		})
	}
}

// The row is deleted at minute 0.5. The replica finds out at minute 4, when it has a free slot.
func TestDeletedRowDoesNotWarnOfTicksThatCameLater(t *testing.T) {
	inBubble(t, func(s *service) {
		s.options = []schedule.Option{schedule.WithConcurrency(1)}
		s.define(s.added, "long", onceAt(0.5), takes(210*time.Second, nil))
		s.define(s.rows, "bill", every(1), nil)
		s.start(1)
		until(0.5)
		s.mu.Lock()
		delete(s.rows, "bill")
		s.mu.Unlock()
		until(5)
		s.wantCommits("bill")
		s.wantLog(0, "row vanished")
	})
}

func TestOnlyALongOrOldBacklogGetsOneWarning(t *testing.T) {
	t.Parallel()
	const day = 24 * 60
	for name, c := range map[string]struct {
		every    time.Duration
		from     float64
		warnings int
	}{
		"twelve ticks":    {1, -12, 1},
		"two ticks":       {1, -2, 0},
		"two daily ticks": {day, -2 * day, 1},
		"one old tick":    {2 * day, -3 * day, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.define(s.added, "bill", every(c.every), nil)
				s.backfill(c.from)
				r := s.start(1)
				until(0.2)
				s.wantOwed(r, 0, "")
				s.wantLog(c.warnings, "WARN.*backlog")
			})
		})
	}
}

// startBusy starts a replica with "bill", whose only slot is taken from minute 0.5 to minute 3.
func (s *service) startBusy(when gocron.JobDefinition) *schedule.Scheduler {
	s.options = []schedule.Option{schedule.WithConcurrency(1)}
	s.define(s.added, "long", onceAt(0.5), takes(150*time.Second, nil))
	r := s.start(1)
	delete(s.added, "long")
	until(0.6)
	s.define(s.added, "bill", when, nil)
	s.add(r)
	return r
}

func TestReplicaWithoutASlotNoticesTheCommitsOfOthers(t *testing.T) {
	t.Parallel()
	for name, done := range map[string]float64{"of a tick": 0, "of a backlog": -2} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.setCheckpoint(done, done+1)
				busy := s.startBusy(every(1))
				until(1.2)
				s.start(1)
				until(1.6)
				s.wantOwed(busy, 0, "")
			})
		})
	}
}

// A plain run has not moved the checkpoint, so it must not count as a commit.
func TestPlainRunMovesTheStoredCheckpoint(t *testing.T) {
	inBubble(t, func(s *service) {
		s.startBusy(every(2))
		s.definePlain("bill", every(2))
		s.start(1)
		until(3.5)
		s.wantPeriods("bill", []period{plainRun(2)})
		s.wantLog(1, `past a period.* reason="runs without WithExactlyOnce"`)
	})
}
