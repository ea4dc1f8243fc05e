package once_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/database/once"
)

// pauseAfterErrors makes the store repeat a failed transaction once, after a pause.
func (s *service) pauseAfterErrors(d time.Duration) {
	s.hook = func(ctx context.Context, _ string, advance func() error) error {
		if err := advance(); err == nil || !once.Pause(ctx, d) {
			return err
		}
		return advance()
	}
}

// Six ticks fail at first, and pause for a minute. Each call takes 6 s, and two fit into the slots.
func TestATickGivesUpItsSlotWhileTheStorePauses(t *testing.T) {
	inBubble(t, func(s *service) {
		s.options = []schedule.Option{schedule.WithConcurrency(2)}
		s.pauseAfterErrors(time.Minute)
		var running atomic.Int32
		run := func(ctx context.Context, tick schedule.Tick) error {
			defer running.Add(-1)
			if n := running.Add(1); n > 2 {
				s.Errorf("got %d calls at once, want at most 2", n)
			}
			time.Sleep(6 * time.Second)
			if strings.HasPrefix(tick.Job, "bill") && len(s.callsOf(tick.Job)) == 1 {
				return errBroken
			}
			return nil
		}
		for n := range 6 {
			s.define(s.added, fmt.Sprint("bill:", n), onceAt(1), run)
		}
		s.define(s.added, "other", onceAt(1.1), run)
		s.define(s.added, "just before the repeats", onceAt(2.05), run)
		s.define(s.added, "later", onceAt(5), run)
		s.define(s.added, "also later", onceAt(5), run)
		s.start(1)
		until(1.5)
		s.wantCommits("other", 1.1)
		until(4)
		for n := range 6 {
			s.wantCommits(fmt.Sprint("bill:", n), 1)
		}
		s.wantLog(0, "run failed")
		until(5.15) // both slots are free again
		s.wantCommits("later", 5)
		s.wantCommits("also later", 5)
	})
}

func TestShutdownEndsThePauseOfAStore(t *testing.T) {
	inBubble(t, func(s *service) {
		s.pauseAfterErrors(time.Minute)
		s.define(s.added, "bill", onceAt(1), takes(0, errBroken))
		replica := s.start(1)
		until(1.5)
		s.must(replica.Shutdown(s.Context()))
		took, calls := time.Since(minute(1.5)), len(s.callsOf("bill"))
		if took > time.Second || calls != 1 {
			s.Errorf("got %d calls, and Shutdown took %v; want one call, and no wait", calls, took)
		}
	})
}
