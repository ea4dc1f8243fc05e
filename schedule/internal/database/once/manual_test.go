package once_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/database/once"
)

// triggerWithoutRoom starts a replica, and at minute 0.5 a manual run of a job that ticks every ten
// minutes. No transaction that is tried before minute 10 begins. It returns the replica, and a
// count of the transactions that asked for a spare connection.
func (s *service) triggerWithoutRoom() (*schedule.Scheduler, *atomic.Int32) {
	var requests atomic.Int32
	s.hook = func(ctx context.Context, _ string, advance func() error) error {
		if once.PurposeOf(ctx) == once.ForRequest {
			requests.Add(1)
		}
		if time.Now().Before(minute(10)) {
			<-ctx.Done()
			return ctx.Err()
		}
		return advance()
	}
	s.define(s.added, "bill", every(10), nil, schedule.WithStartAt(minute(10)))
	r := s.start(1)
	until(0.5)
	_, err := schedule.Trigger(s.Context(), s.operator, "bill")
	s.must(err)
	return r, &requests
}

func TestAWaitingManualRunDoesNotHoldUpShutdown(t *testing.T) {
	inBubble(t, func(s *service) {
		r, _ := s.triggerWithoutRoom()
		until(1)
		s.must(r.Shutdown(s.Context()))
		if took := time.Since(minute(1)); took > 11*time.Second {
			s.Errorf("Shutdown took %v, want at most one try of 10 s", took)
		}
		s.wantLog(1, "run failed.*not started")
	})
}

// Another replica may have room for the tick, but needs the run lock.
func TestAWaitingManualRunGivesWayToTheNextTick(t *testing.T) {
	inBubble(t, func(s *service) {
		s.triggerWithoutRoom()
		until(9.9)
		s.wantLog(0, "run failed")
		until(10.5)
		s.wantLog(1, "run failed.*not started")
		s.wantPeriods("bill", []period{{0, 10}})
	})
}

func TestAWaitingManualRunAsksForASpareConnectionOnce(t *testing.T) {
	inBubble(t, func(s *service) {
		_, requests := s.triggerWithoutRoom()
		until(2)
		if got := requests.Load(); got != 1 {
			s.Errorf("got %d transactions that asked for a spare connection, want 1", got)
		}
	})
}
