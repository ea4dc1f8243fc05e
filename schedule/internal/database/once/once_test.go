package once_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/checkpointtest"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

func failsAt(bad float64) runFunc {
	return func(_ context.Context, tick schedule.Tick) error {
		if tick.At.Equal(minute(bad)) {
			return schedule.Permanent(errBroken)
		}
		return nil
	}
}

func (s *service) wantFate(job string, at float64, want schedule.Fate) {
	s.Helper()
	if got, err := schedule.Why(s.Context(), s.operator, job, minute(at)); got.Fate != want {
		s.Errorf("%s at minute %v: got %v, %v, want %v", job, at, got, err, want)
	}
}

func TestTicksSurviveTheLossOfAllReplicasAndNodes(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(20), takes(time.Minute, nil))
		s.start(2)
		until(20.5)
		s.stop()
		s.nodes.Node(0).Stop()
		s.define(s.rows, "report", every(30), nil)
		s.define(s.rows, "remind", gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(minute(25))), nil)
		until(61)
		s.nodes.Node(0).StartEmpty()
		r := s.start(1)
		until(66)
		s.wantCommits("bill", 20, 40, 60)
		s.wantCommits("report", 30, 60)
		s.wantCommits("remind", 25)
		s.must(r.Remove("bill"))
		until(135)
		if s.wantCommits("bill", 20, 40, 60); len(r.Jobs()) != 1 {
			s.Errorf("got the jobs %v, want the reminder to retire", r.Jobs())
		}
	})
}

func TestFailingTickBlocksUntilSkip(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), failsAt(2))
		r := s.start(3)
		until(5.5)
		s.wantCommits("bill", 1)
		if calls := s.callsOf("bill"); len(calls) != 7 || calls[6].Attempt != 6 {
			s.Errorf("got %+v, want attempts after 0, 5, 15, 35, 75 and 155 s", calls[1:])
		}
		s.wantLog(1, `run failed.* attempt=6 retry_at=\S+00:07:15\S+ owed=3`)
		j := r.Jobs()[0]
		if !j.Owed.Equal(minute(2)) || j.OwedTicks != 4 || j.OwedError != "broken" {
			s.Errorf("got %+v, want 4 owed ticks since minute 2, and the error", j)
		}
		for job, through := range map[string]float64{"bill": 6, "other": 2} {
			if err := r.Skip(s.Context(), job, minute(through)); !errors.Is(err, redlock.ErrInvalid) {
				s.Errorf("Skip(%s, %v): got %v, want ErrInvalid", job, through, err)
			}
		}
		s.must(r.Skip(s.Context(), "bill", j.Owed))
		until(5.6)
		s.must(r.Skip(s.Context(), "bill", j.Owed))
		until(5.9)
		s.wantCommits("bill", 1, 3, 4, 5)
		s.wantFate("bill", 2, schedule.FateGivenUp)
	})
}

func TestActionsKeepTheOrder(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), takes(5*time.Second, nil))
		s.start(2)
		until(1.05)
		s.must(schedule.Pause(s.Context(), s.operator, "bill", ""))
		s.must(schedule.Cancel(s.Context(), s.operator, "bill"))
		until(2.1)
		_, err := schedule.Trigger(s.Context(), s.operator, "bill")
		if !errors.Is(err, schedule.ErrTickTaken) {
			s.Errorf("got %v for a manual run behind an owed tick, want a refusal", err)
		}
		until(2.3)
		s.wantCommits("bill")
		_, err = schedule.Rerun(s.Context(), s.operator, "bill", minute(1))
		s.must(err)
		until(3.1)
		s.wantCommits("bill", 1)
		s.must(schedule.Resume(s.Context(), s.operator, "bill"))
		until(4.5)
		manual, err := schedule.Trigger(s.Context(), s.operator, "bill")
		s.must(err)
		until(5.5)
		s.wantCommits("bill", 1, 2, 3, 4, 5)
		if calls := s.callsOf("bill"); !calls[len(calls)-1].Previous.Equal(manual.At) {
			s.Errorf("got %+v, want the last period to start at the manual run", calls)
		}
	})
}

func TestLostAnswerToCommitIsNoFailure(t *testing.T) {
	inBubble(t, func(s *service) {
		var failures atomic.Int64
		s.options = []schedule.Option{schedule.WithObserver(&schedule.Observer{
			Ended: func(e schedule.TickEvent) {
				if e.Err != nil {
					failures.Add(1)
				}
			}})}
		s.hook = func(_ context.Context, _ string, advance func() error) error {
			if _ = advance(); time.Now().After(minute(2)) {
				s.store.Load().Fail(errBroken) // the replica cannot find out
			}
			return errBroken
		}
		s.define(s.added, "bill", every(1), nil)
		s.start(1)
		until(2.2)
		s.store.Load().Fail(nil)
		until(2.9)
		s.wantFate("bill", 2, schedule.FateSucceeded)
		s.wantLog(1, `WARN.*committed in spite of an error.* at=\S+00:01:00`)
		s.wantLog(0, "Prefix")
		if s.wantCommits("bill", 1, 2); failures.Load() != 1 {
			s.Errorf("got %d failed runs, want only the second", failures.Load())
		}
	})
}

func TestEditedCheckpointIsObeyed(t *testing.T) {
	for name, c := range map[string]struct {
		done, next float64
		want       []float64
	}{
		"a backfill":    {-2, -2, []float64{-1, 0, 1, 2}},
		"a skip":        {1.001, 1, []float64{2}},
		"a later start": {0.4, 1, []float64{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.define(s.added, "bill", every(1), nil)
				s.start(2)
				until(0.5)
				s.store.Load().Set("bill", schedule.Checkpoint{Done: minute(c.done), Next: minute(c.next)})
				until(2.5)
				s.wantCommits("bill", c.want...)
			})
		})
	}
}

func TestDeletedCheckpointRepeatsNothing(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		// The idle load has a random time. If it found the deletion first, no tick would be given
		// up.
		s.hook = func(_ context.Context, _ string, advance func() error) error {
			if s.transactions.Load() == 3 {
				s.store.Store(checkpointtest.New())
			}
			return advance()
		}
		s.start(1)
		until(4.5)
		if calls := s.callsOf("bill"); len(calls) < 3 || !calls[2].At.After(minute(2)) {
			s.Errorf("got %+v, want only later ticks", calls)
		}
		s.wantLog(1, `checkpoint was deleted.*#fill-a-gap.* first=\S+00:03:00.000Z `+
			`from=\S+00:02:00.000Z through=\S+00:03:00.000Z`)
	})
}

func TestNewSpreadKeepsEveryTick(t *testing.T) {
	inBubble(t, func(s *service) {
		var names []string
		created := time.Now()
		for i, spread := range []time.Duration{time.Second, 10 * time.Minute, time.Hour, time.Minute} {
			check := func(_ context.Context, tick schedule.Tick) error {
				if time.Since(tick.At) < spec.Offset(tick.Job, spread) {
					s.Errorf("%+v has started before its offset", tick)
				}
				if tick.At.After(minute(10)) && tick.At.Sub(tick.Previous) != 10*time.Minute {
					s.Errorf("%+v: want a period of 10 min", tick)
				}
				return nil
			}
			for n := range 4 {
				job, row := fmt.Sprint("bill:", n), fmt.Sprint("report:", n)
				s.define(s.added, job, every(10), check, schedule.WithSpread(spread))
				s.define(s.rows, row, every(10), check, schedule.WithSpread(spread))
				s.mu.Lock()
				edited := s.rows[row]
				edited.Since = created // a later Since drops owed ticks
				s.rows[row] = edited
				s.mu.Unlock()
				names = append(names, job, row)
			}
			s.start(1) // beside the replicas with the earlier spreads
			s.must(schedule.Refresh(s.Context(), s.operator))
			until(float64(10*i + 13))
		}
		for _, name := range names {
			s.wantCommits(name, 10, 20, 30, 40)
		}
	})
}

func TestOptionIsDeployedBesideReplicasWithoutIt(t *testing.T) {
	for _, spread := range []time.Duration{time.Second, 30 * time.Second} {
		t.Run(spread.String(), func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.define(s.added, "bill", every(1), nil, schedule.WithSpread(spread))
				with, without := s.added["bill"], s.added["bill"]
				without.Options = with.Options[:1]
				s.added["bill"] = without
				until(0.9)
				old := s.start(1)
				until(1.9)
				s.added["bill"] = with
				s.start(1)
				until(8.9)
				s.must(old.Shutdown(s.Context()))
				until(10.9)
				if calls := s.callsOf("bill"); len(calls) != 10 {
					s.Errorf("got %d calls, want one in each of 10 minutes: %+v", len(calls), calls)
				}
			})
		})
	}
}

func TestConflictingOptionsAreNamed(t *testing.T) {
	inBubble(t, func(s *service) {
		r, err := schedule.New(s.operator)
		s.must(err)
		s.replicas = append(s.replicas, r)
		_, err = r.Add("a\x00", every(1), takes(1, nil), schedule.WithExactlyOnce(),
			schedule.WithCatchUp(1, time.Hour), schedule.WithAttempts(1), schedule.WithHistory(0),
			schedule.WithRetry(1, time.Second), schedule.WithGrace(time.Second),
			schedule.WithOverlap(schedule.OverlapAllow))
		for _, want := range []string{"pass WithCheckpoints", "zero byte", "remove WithCatchUp",
			"remove WithAttempts", "remove WithRetry", "remove WithGrace", "remove WithOverlap",
			"WithExactlyOnce needs a history"} {
			if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), want) {
				s.Errorf("got %v, want ErrInvalid with %q", err, want)
			}
		}
		var unset *checkpointtest.Store
		if _, err := schedule.New(s.operator, schedule.WithCheckpoints(unset)); err == nil {
			s.Error("New has accepted a nil store")
		}
	})
}

func TestOneReplicaLogsAnInterruptedRun(t *testing.T) {
	inBubble(t, func(s *service) {
		var log strings.Builder
		s.options = append(s.options, schedule.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
		s.define(s.added, "bill", every(20), takes(time.Minute, nil))
		cutOff := s.client()
		r, err := schedule.New(cutOff, schedule.WithCheckpoints(s))
		s.must(err)
		_, err = r.Add("bill", every(20), takes(time.Hour, errBroken), schedule.WithExactlyOnce())
		s.must(err)
		r.Start()
		s.replicas = append(s.replicas, r)
		until(20.5)
		s.nodes.Node(0).Cut(cutOff)
		s.start(2)
		until(25)
		s.stop()
		s.wantCommits("bill", 20)
		if got := strings.Count(log.String(), "run was interrupted"); got != 1 {
			s.Errorf("got %d warnings of the interrupted run, want 1:\n%s", got, &log)
		}
	})
}
