package schedule

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// settleTime is how long Shutdown waits for runs whose contexts it has ended.
const settleTime = time.Second

// Shutdown ends the scheduler. From now on this replica claims no tick, and it gives back at once
// what it has claimed and not committed, so that other replicas run it. Runs that are under way may
// finish until ctx ends. Then their contexts end, and Shutdown returns a second later at the
// latest. A run that ignores its context goes on by itself and keeps its run lock. A run that calls
// Shutdown itself counts as under way, so that call waits until ctx ends.
//
// If runs had to be ended, the error names their jobs and matches that of ctx. The client stays open.
// Further calls wait for the same end. Runs are ended when the first of all the callers' contexts
// ends.
func (s *Scheduler) Shutdown(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: Shutdown: %w", invalid("the context is nil"))
	}
	s.mu.Lock()
	was := s.state
	s.state = shutDown
	s.mu.Unlock()
	defer context.AfterFunc(ctx, func() { s.hurry(ctx.Err()) })()
	if was == shutDown {
		<-s.ended
		return s.err
	}
	claimed := s.claiming.close()
	s.endClaims()
	if was == started {
		<-s.started
	}
	<-claimed
	told := make(chan error, 1)
	go func() { told <- s.finishTelling() }()
	s.err = s.finishRuns()
	s.err = cmp.Or(s.err, <-told)
	close(s.left)
	_ = s.gocron.Shutdown()
	s.keeping.Wait()
	s.skips.end()
	close(s.ended)
	return s.err
}

// finishRuns waits for the runs, first as long as there is patience, then as long as they need to
// see that their contexts have ended.
func (s *Scheduler) finishRuns() error {
	empty := s.running.close()
	defer s.endRuns(errShutDown)
	select {
	case <-empty:
		return nil
	case <-s.patience.Done():
	}
	select {
	case <-empty: // as well
		return nil
	default:
	}
	ended, ignored := s.underWay.jobs(), ""
	s.endRuns(errShutDown)
	timer := time.NewTimer(settleTime)
	defer timer.Stop()
	select {
	case <-empty:
	case <-timer.C:
		ignored = s.underWay.jobs()
	}
	text := "runs had to be ended"
	if ended != "" {
		text += ": " + ended
	}
	if ignored != "" {
		text += "; these ignore the end of their contexts and go on: " + ignored
	}
	return fmt.Errorf("schedule: Shutdown: %s: %w", text, context.Cause(s.patience))
}
