package once_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/database/once"
)

func TestBlockedJobsLeaveRoomForOthers(t *testing.T) {
	for name, c := range map[string]struct {
		locked      bool // by the transaction of a stalled replica; otherwise the jobs fail slowly
		connections int
	}{"locked": {true, 100}, "failing": {false, 100}, "locked, small pool": {true, 3},
		"failing, small pool": {false, 3}} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.pool = make(chan struct{}, c.connections)
				s.hook = func(ctx context.Context, job string, advance func() error) error {
					if c.locked && job != "healthy" {
						<-ctx.Done()
					}
					return advance()
				}
				for i := range 12 {
					s.define(s.added, fmt.Sprint(i), every(1), func(ctx context.Context, t schedule.Tick) error {
						return takes(time.Duration(t.Attempt-1)*time.Hour+1, errBroken)(ctx, t)
					})
				}
				s.define(s.rows, "healthy", every(3), nil)
				s.start(1)
				until(3.01)
				s.wantCommits("healthy", 3)
				until(6.01)
				s.wantCommits("healthy", 3, 6)
			})
		})
	}
}

func TestJobsThatKeepFailingDelayNeitherAFirstRetryNorNewTimes(t *testing.T) {
	inBubble(t, func(s *service) {
		for i := range 12 {
			s.define(s.added, fmt.Sprint(i), every(1), func(ctx context.Context, t schedule.Tick) error {
				return takes(time.Duration(t.Attempt/3)*time.Hour+1, errBroken)(ctx, t)
			})
		}
		s.define(s.rows, "report", every(60), nil)
		s.start(1)
		until(2)
		s.define(s.rows, "report", every(3), func(_ context.Context, t schedule.Tick) error {
			if t.Attempt == 1 {
				return errBroken
			}
			return nil
		})
		s.must(schedule.Refresh(s.Context(), s.operator))
		until(3.2)
		s.wantCommits("report", 3)
	})
}

func TestSmallPoolThatTheSourceSharesIsEnough(t *testing.T) {
	for _, connections := range []int{1, 2} {
		t.Run(fmt.Sprint(connections), func(t *testing.T) {
			inBubble(t, func(s *service) {
				s.pool = make(chan struct{}, connections)
				for i := range 12 {
					s.define(s.rows, fmt.Sprint(i), every(5), takes(15*time.Second, nil))
				}
				s.start(1)
				until(9.9)
				for name := range s.rows {
					s.wantCommits(name, 5)
				}
				if got := s.transactions.Load(); got != 12 {
					s.Errorf("got %d transactions, want 12", got)
				}
			})
		})
	}
}

func TestTickCostsOneTransactionAndAtMostOneQuery(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rows   bool
		spread time.Duration
	}{"added": {false, 30 * time.Second}, "rows": {true, time.Second}} {
		t.Run(name, func(t *testing.T) {
			jobs := int64(long.Size(10_000, 150))
			inBubble(t, func(s *service) {
				until(4.7)
				in := map[bool]map[string]schedule.Job{false: s.added, true: s.rows}[c.rows]
				for i := range jobs {
					s.define(in, fmt.Sprint(i), every(5), takes(20*time.Millisecond, nil),
						schedule.WithSpread(c.spread))
				}
				s.start(3)
				until(5.8)
				for name := range in {
					s.wantCommits(name, 5)
				}
				transactions, loads, lookups := s.transactions.Load(), s.loads.Load(), s.lookups.Load()
				s.Logf("%d ticks and the start: %d transactions, %d loads, %d queries of the source",
					jobs, transactions, loads, lookups)
				if transactions != jobs || loads+lookups > jobs || loads > 20+jobs/20 {
					s.Error("want one transaction and at most one query for each tick, and few loads")
				}
			})
		})
	}
}

func TestJobsThatRunDuringTheIdleLoadShareALaterOne(t *testing.T) {
	const jobs = 50
	inBubble(t, func(s *service) {
		s.options = []schedule.Option{schedule.WithConcurrency(jobs)}
		for i := range time.Duration(jobs) { // the idle load is at a random time in any ten minutes
			s.define(s.added, fmt.Sprint(i), every(30), takes(11*time.Minute+i*10*time.Millisecond, nil),
				schedule.WithTimeout(time.Hour))
		}
		s.start(1)
		until(40.9)
		before := s.loads.Load()
		until(41.5)
		for name := range s.added {
			s.wantCommits(name, 30)
		}
		if got := s.loads.Load() - before; got < 1 || got > 2 {
			s.Errorf("got %d loads, want the late one and at most the next idle load", got)
		}
	})
}

func TestTickThatFallsDueDuringTheIdleLoadNeedsNoOther(t *testing.T) {
	inBubble(t, func(s *service) {
		s.slowBy = 4 * time.Second
		s.define(s.added, "bill", gocron.DurationJob(s.slowBy), nil)
		s.start(1)
		until(1)
		before := s.loads.Load()
		until(31)
		if got := s.loads.Load() - before; got < 2 || got > 4 {
			s.Errorf("got %d loads in 30 minutes, want one in about ten", got)
		}
	})
}

func TestJobWithoutTheOptionNeverUsesTheStore(t *testing.T) {
	inBubble(t, func(s *service) {
		s.definePlain("plain", every(5))
		s.start(1)
		until(11)
		s.wantCommits("plain", 5, 10)
		if got := s.loads.Load() + s.transactions.Load(); got != 1 {
			s.Errorf("got %d calls of the store, want only the one that records its first use", got)
		}
	})
}

func TestBacklogDoesNotLoadItsCheckpointForEachTick(t *testing.T) {
	inBubble(t, func(s *service) {
		s.define(s.added, "bill", every(1), nil)
		s.backfill(-50)
		s.start(1)
		until(0.5)
		if got, loads := s.transactions.Load(), s.loads.Load(); got != 50 || loads > 5 {
			s.Errorf("got %d transactions and %d loads, want 50 and at most 5", got, loads)
		}
	})
}

func TestActionsBesideLongTicks(t *testing.T) {
	inBubble(t, func(s *service) {
		s.hook = func(ctx context.Context, _ string, advance func() error) error {
			if once.PurposeOf(ctx) != once.ForMove && !clock.Sleep(ctx, time.Until(minute(3))) {
				return ctx.Err() // the store has no room for a job until then
			}
			return advance()
		}
		s.define(s.added, "bill", every(60), nil)
		s.define(s.added, "remind", every(1), nil)
		r := s.start(1)
		until(0.5)
		s.must(schedule.Pause(s.Context(), s.operator, "remind", ""))
		_, err := schedule.Trigger(s.Context(), s.operator, "bill")
		s.must(err)
		until(1.5)
		s.must(r.Skip(s.Context(), "remind", minute(1)))
		until(3.1)
		if got := len(s.callsOf("bill")); got != 1 {
			s.Errorf("got %d manual runs, want 1", got)
		}
	})
}
