package schedule

import (
	"context"
	"fmt"
	"time"
)

// A missedError is why some ticks of a job were missed or lost.
type missedError struct {
	kind      error // ErrTickMissed or ErrTickLost
	tick      Tick  // the newest
	first     time.Time
	earlier   int
	forgotten bool
}

func (e *missedError) Error() string {
	text := fmt.Sprintf("%v: %q at %s", e.kind, e.tick.Job, e.tick.At.Format("2006-01-02T15:04:05.000Z"))
	if e.earlier > 0 {
		text += fmt.Sprintf(", and %d before it", e.earlier)
	}
	if e.forgotten {
		text += ": most nodes have restarted since, and cannot say whether it ran"
	}
	return text
}

func (e *missedError) Unwrap() error { return e.kind }

// missed reports old ticks that nobody runs: the newest, and how many there were before it. The Observer
// gets a goroutine of its own, because the caller has the claim lock, and other jobs to look after.
func (j *job) missed(ticks []due, kind error) {
	s, last := j.scheduler, ticks[len(ticks)-1]
	err := &missedError{kind: kind, first: ticks[0].at, earlier: len(ticks) - 1, forgotten: last.forgotten,
		tick: Tick{Job: j.name, At: last.at.UTC(), Attempt: max(last.again.Number-1, 1)}}
	if s.observer == nil || s.observer.Missed == nil {
		j.sight.unlogged = append(j.sight.unlogged, err)
		return
	}
	before, told := j.sight.told, make(chan struct{})
	j.sight.told = told
	s.telling.enter() // succeeds: the gate is closed only when no tick is being claimed
	go func() {
		defer s.telling.leave()
		defer close(told)
		if before != nil {
			<-before
		}
		s.observer.Missed(TickEvent{Tick: err.tick, Earlier: err.earlier, Err: err})
	}()
}

// logMissed logs what one look has closed in one line, lost and missed ticks together.
func (j *job) logMissed() {
	all := j.sight.unlogged
	if len(all) == 0 {
		return
	}
	j.sight.unlogged = nil
	why, last, ticks := error(all[0]), all[0].tick.At, all[0].earlier+1
	for _, e := range all[1:] {
		why, ticks = fmt.Errorf("%w; %w", why, e), ticks+e.earlier+1
		if e.tick.At.After(last) {
			last = e.tick.At
		}
	}
	j.scheduler.skips.missed.addSome(j.name, all[0].first, last, ticks, why)
}

// finishTelling waits for the calls of Observer.Missed as long as Shutdown waits for runs.
func (s *Scheduler) finishTelling() error {
	empty := s.telling.close()
	select {
	case <-empty:
		return nil
	case <-s.patience.Done():
	}
	select {
	case <-empty:
		return nil
	case <-time.After(settleTime):
		return fmt.Errorf("schedule: Shutdown: Observer.Missed has not returned: %w", context.Cause(s.patience))
	}
}
