package once_test

import (
	"context"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/sealed"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// refuseHistory makes the fake node fail each read of a history, until the given minute.
func (s *service) refuseHistory(end float64) {
	s.node.Refuse("ERR broken", "ticks")
	until(end)
	s.node.Refuse("", "ticks")
}

func (s *service) wantStored(want bool) {
	s.Helper()
	if c, got := s.store.Load().Get("bill"); got != want {
		s.Errorf("at %v: got the checkpoint %v, want one: %v", time.Now().UTC(), c, want)
	}
}

func TestFirstCheckpointWaitsHalfAMinuteForRedis(t *testing.T) {
	inBubble(t, func(s *service) {
		r := s.start(1)
		until(0.9)
		s.nodes.Node(0).Stop()
		s.define(s.added, "bill", every(1), nil)
		s.add(r)
		until(1.25)
		s.wantStored(false)
		s.wantOwed(r, 1, "nodes")
		until(1.75)
		s.wantStored(true)
	})
}

func TestFirstCheckpointIsStoredSoonAfterTheDatabaseReturns(t *testing.T) {
	inBubble(t, func(s *service) {
		s.store.Load().Fail(errBroken)
		s.define(s.added, "bill", every(60), nil)
		s.start(1)
		until(1.25)
		s.wantLog(2, "WARN.*cannot load checkpoints") // one in each minute
		s.store.Load().Fail(nil)
		until(1.5)
		s.wantStored(true)
	})
}

func TestReturnedRowWaitsForTheEvidenceOfItsAbsence(t *testing.T) {
	inBubble(t, func(s *service) {
		s.useFakeNode()
		s.putRow(every(2))
		s.start(1)
		until(3)
		s.stop()
		until(7)
		s.putRow(every(2))
		s.start(1)
		s.refuseHistory(7.5)
		until(8.5)
		s.wantPeriods("bill", []period{{0.5, 2}, {7, 8}})
	})
}

func TestDeployWithoutACheckpointContinuesFromTheLastTick(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		define func(*service)
		first  period
	}{
		"that had one": {func(s *service) {
			s.define(s.added, "bill", every(2), nil, schedule.WithStartAt(minute(2)))
		}, period{0, 2}},
		"that was plain": {func(s *service) { s.definePlain("bill", every(2)) }, plainRun(2)},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				until(1)
				c.define(s)
				s.start(1)
				until(3)
				s.store.Store(checkpointtest.New())
				s.define(s.added, "bill", every(2), nil)
				s.deploy()
				until(4.5)
				s.wantPeriods("bill", []period{c.first, {2, 4}})
			})
		})
	}
}

func TestCheckpointWithoutNextIsRepaired(t *testing.T) {
	inBubble(t, func(s *service) {
		s.store.Load().Set("bill", schedule.Checkpoint{Done: minute(-1)})
		s.define(s.added, "bill", every(1), nil)
		s.start(1)
		until(0.5)
		s.wantPeriods("bill", []period{{-1, 0}})
	})
}

func TestNewReplicaShowsTheOwedTicksWhileTheDatabaseIsDown(t *testing.T) {
	inBubble(t, func(s *service) {
		s.useFakeNode()
		s.define(s.added, "bill", every(1), nil)
		s.start(1)
		until(0.6)
		s.store.Load().Fail(errBroken)
		until(2.1)
		r := s.deploy()
		s.refuseHistory(2.3)
		until(2.7)
		s.wantOwed(r, 2, "database")
	})
}

// The page shows a job's owed ticks as unknown until then.
func TestReplicaKnowsWhatIsOwedOnceItHasLoadedTheCheckpoint(t *testing.T) {
	inBubble(t, func(s *service) {
		s.store.Load().Fail(errBroken)
		s.define(s.added, "added", every(60), nil)
		s.restoreRow(every(60), 30) // it owes nothing before its Since
		view := sealed.Open(s.start(1)).View
		until(0.1)
		if view.KnowsOwed("added") || !view.KnowsOwed("bill") {
			s.Error("while the database is down, want only the row's owed ticks to be known")
		}
		s.store.Load().Fail(nil)
		until(0.5)
		if !view.KnowsOwed("added") {
			s.Error("the owed ticks are unknown after the load")
		}
	})
}

func TestMovesByAnOperatorAreNotBlamedOnAnotherService(t *testing.T) {
	t.Parallel()
	for name, move := range map[string]func(*service){
		"Skip": func(s *service) {
			s.must(s.replicas[0].Skip(s.Context(), "bill", minute(2)))
		},
		"a request for a backfill": func(s *service) { s.backfill(2) },
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.define(s.added, "bill", every(1), nil)
				s.start(2)
				until(0.5)
				s.pause()
				until(3.1)
				move(s)
				until(3.6)
				s.wantOwed(s.replicas[1], 1, "")
				s.wantLog(0, "Prefix")
			})
		})
	}
}

func TestCommitOfAnotherServiceIsLoggedOnce(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(60), nil)
		until(59)
		s.before(1, func() { s.setCheckpoint(60, 120) })
		s.start(1)
		until(81) // after two idle loads
		s.wantLog(1, "WARN.*Prefix")
	})
}

func TestCheckpointThatHasMovedBackIsShown(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.before(1, func() { s.backfill(-2) })
		r := s.start(1)
		until(1.5)
		s.wantWarning(r, "moved back")
	})
}

// A slowAnswer is a database whose loads read at once, and answer after the given time.
type slowAnswer struct {
	*service
	delay time.Duration
}

func (d slowAnswer) Load(
	ctx context.Context, initial map[string]schedule.Checkpoint,
) (map[string]schedule.Checkpoint, error) {
	found, err := d.service.Load(ctx, initial)
	time.Sleep(d.delay)
	return found, err
}

// loadDuringCommit makes the first replica load the checkpoint from second 7 to second 11 of the
// run of minute 1. Loads must take 4 s, and the run 10 s.
func (s *service) loadDuringCommit() {
	// An idle load just before minute 1 delays the run by up to 4 s, so wait for the run to start.
	for len(s.callsOf("bill")) == 0 && time.Now().Before(minute(1.1)) {
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(7 * time.Second)
	s.must(s.replicas[0].Skip(s.Context(), "bill", minute(0))) // it only loads
}

func TestLoadThatACommitOvertakesBringsNoTickBack(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(10*time.Second, nil))
		s.startOn(s.client(), slowAnswer{s, 4 * time.Second})
		s.loadDuringCommit()
		s.wantOwed(s.replicas[0], 0, "")
	})
}

// Right after the commit of minute 1, an operator gives up the tick of minute 2 with SQL. The load
// reads that edit, so the replica does not try the tick.
func TestLoadThatIsAheadOfACommitIsKept(t *testing.T) {
	inBubble(t, func(s *service) {
		s.slowBy = 4 * time.Second
		s.define(s.added, "bill", every(1), takes(10*time.Second, nil))
		s.hook = func(_ context.Context, _ string, advance func() error) error {
			defer s.setCheckpoint(2, 3)
			return advance()
		}
		s.start(1)
		s.loadDuringCommit()
		until(2.5)
		if got := s.transactions.Load(); got != 1 {
			s.Errorf("got %d transactions, want only that of minute 1", got)
		}
	})
}

// A tick is due at each time to which the idle load can be postponed.
func TestJobThatIsAlmostAlwaysRunningGetsItsIdleLoad(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", gocron.DurationJob(5*time.Second), takes(4900*time.Millisecond, nil))
		s.start(1)
		until(1)
		before := s.loads.Load()
		until(11.5)
		if s.loads.Load() == before {
			s.Error("got no load in more than ten minutes")
		}
	})
}
