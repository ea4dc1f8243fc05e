package once_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
)

// startOn starts a replica with the job "bill", on its own client and store.
func (s *service) startOn(client *redlock.Client, store schedule.CheckpointStore) {
	r, err := schedule.New(client, schedule.WithCheckpoints(store))
	s.must(err)
	j := s.added["bill"]
	_, err = r.Add(j.Name, j.When, j.Run, j.Options...)
	s.must(err)
	r.Start()
	s.replicas = append(s.replicas, r)
}

func (s *service) wantWarning(r *schedule.Scheduler, want string) {
	s.Helper()
	got := r.Jobs()[0].CheckpointWarning
	if !strings.Contains(got, want) || (want == "" && got != "") {
		s.Errorf("got the warning %q, want %q", got, want)
	}
}

func TestFailoverThatLosesNewCheckpointsLosesNoTick(t *testing.T) {
	inBubble(t, func(s *service) {
		s.start(2)
		until(0.5)
		s.define(s.rows, "remind", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(2))), nil)
		s.define(s.rows, "at once", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(0.5))), nil)
		s.putRow(every(2))
		until(1)
		s.store.Store(checkpointtest.New())
		until(4.5)
		s.wantCommits("remind", 2)
		s.wantPeriods("bill", []period{{0.5, 2}, {2, 4}})
		until(12)
		s.wantCommits("at once", 0.5, 0.5) // the failover has lost the first commit
	})
}

// The replicas notice this loss only when the ticks are already due.
func TestFailoverThatLosesNewCheckpointsJustBeforeATickLosesNoTick(t *testing.T) {
	inBubble(t, func(s *service) {
		s.start(2)
		until(0.5)
		s.define(s.rows, "remind", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(2))), nil)
		s.putRow(every(2))
		until(1.9999)
		s.store.Store(checkpointtest.New())
		until(4.5)
		s.wantCommits("remind", 2)
		s.wantPeriods("bill", []period{{0.5, 2}, {2, 4}})
	})
}

func TestCommitOfAnotherServiceIsNoSuccess(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.hook = func(_ context.Context, job string, advance func() error) error {
			if s.transactions.Load() == 1 { // an idle load could find an earlier edit
				s.store.Load().Set(job, schedule.Checkpoint{Done: minute(1), Next: minute(2)})
			}
			return advance()
		}
		r := s.start(1)
		until(2.5)
		s.wantCommits("bill", 2)
		s.wantFate("bill", 1, schedule.FateFailed)
		s.wantLog(1, `error="not started: `)
		s.wantLog(1, "WARN.*Prefix")
		s.wantWarning(r, "Prefix")
	})
}

func TestCheckpointInTheFutureIsReportedUntilItIsLowered(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(10), nil)
		s.define(s.rows, "remind", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(1))), nil)
		s.backfill(1000)
		s.store.Load().Set("", schedule.Checkpoint{Done: minute(1000), Next: minute(1000)})
		r := s.start(1)
		until(2)
		s.wantCommits("remind", 1)
		s.wantLog(2, "WARN.*in the future")
		s.wantWarning(r, "in the future")
		s.backfill(0)
		until(13)
		s.wantPeriods("bill", []period{{0, 10}})
		s.wantWarning(r, "")
	})
}

func TestNodesWithAWrongDateStoreNoCheckpoint(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		client := s.client()
		s.nodes.StepClock(client, -24*time.Hour)
		s.startOn(client, s)
		until(2)
		s.wantOwed(s.replicas[0], 2, "nodes")
		if got := s.loads.Load(); got != 0 {
			s.Errorf("got %d loads, want none", got)
		}
		s.wantLog(1, "correct the wrong clock")
	})
}

// A standby is a database that only reads.
type standby struct{ schedule.CheckpointStore }

func (standby) Advance(_ context.Context, _ string, _, _ schedule.Checkpoint, _ workFunc) error {
	return errBroken
}

func TestReplicaOnAStandbyLeavesTicksToOthers(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.startOn(s.client(), standby{s})
		until(3.7)
		s.wantLog(1, "run failed")
		s.wantLog(1, "WARN.*cannot be moved")
		s.start(1)
		until(3.8)
		s.wantCommits("bill", 1, 2, 3)

		stale := checkpointtest.New()
		stale.Set("bill", schedule.Checkpoint{Done: minute(1), Next: minute(2)})
		s.startOn(s.client(), standby{stale})
		until(5.5)
		s.wantLog(1, "run failed")
		s.wantFate("bill", 2, schedule.FateSucceeded)
	})
}

func TestTickThatKillsItsReplicaLateGetsABackoff(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(time.Hour, errBroken))
		for i := range 4 {
			s.deploy()
			until(float64(2*i + 2))
		}
		s.deploy()
		until(8.6)
		before := len(s.callsOf("bill"))
		until(9.2)
		if after := len(s.callsOf("bill")); before != 4 || after != 5 {
			s.Errorf("got %d and then %d attempts, want the fifth after a backoff of 40 s", before, after)
		}
	})
}

func TestFailureAfterTheJobsOwnCommitStaysAFailure(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), func(_ context.Context, tick schedule.Tick) error {
			s.store.Load().Set("bill", schedule.Checkpoint{Done: tick.At, Next: tick.At.Add(time.Minute)})
			if tick.At.Equal(minute(2)) {
				panic("a bug")
			}
			return errBroken
		})
		s.start(2)
		until(3.5)
		s.wantLog(3, "run failed")
		s.wantFate("bill", 1, schedule.FateFailed)
		s.wantFate("bill", 2, schedule.FateFailed)
	})
}
