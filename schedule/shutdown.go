package schedule

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// Shutdown stops the scheduler. Other replicas run the ticks that this one has not taken yet. The
// client stays open.
//
// Calls of a job that are in progress may finish until ctx ends. Shutdown then cancels their
// contexts and returns within a second, with an error that names their jobs and matches the error
// of ctx. A run that ignores its context continues and keeps its run lock. If a run calls Shutdown
// itself, that call waits until ctx ends.
//
// Shutdown starts no retry of [WithRetry], so it ends a run in its backoff at once. If an
// interrupted run has an error, its tick has failed, and Observer.Missed is not called. To start
// such a tick again, use [WithAttempts].
//
// If this replica has begun to record a tick, Shutdown waits for the nodes even after ctx has ended.
// That can take a few seconds if they are slow or silent.
//
// Further calls wait for the first one and return the same result. Runs are canceled as soon as
// the context of any caller ends.
func (s *Scheduler) Shutdown(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: Shutdown: %w", invalid("the context is nil"))
	}
	previous := s.life.markShutDown()
	defer context.AfterFunc(ctx, func() { s.cancelDrain(ctx.Err()) })()
	if previous == stateShutDown {
		<-s.stopped
		return s.shutdownErr
	}
	claimsDone := s.life.claims.Close()
	s.life.cancel()
	if previous == stateStarted {
		<-s.life.gocronStarted
	}
	<-claimsDone
	missedErr := make(chan error, 1)
	go func() { missedErr <- s.drainMissedCalls() }()
	runsErr := s.runner.drain(s.drainCtx)
	s.shutdownErr = cmp.Or(runsErr, <-missedErr)
	s.stopControls() // after the last run, so that Cancel also works during Shutdown
	close(s.life.drained)
	_ = s.gocron.Shutdown()
	s.life.background.Wait()
	s.tickLog.Flush()
	close(s.stopped)
	return s.shutdownErr
}

// drainMissedCalls waits for calls of Observer.Missed, with the same time limit as for runs.
func (s *Scheduler) drainMissedCalls() error {
	done := s.runner.Reporter.Calls.Close()
	select {
	case <-done:
		return nil
	case <-s.drainCtx.Done():
	}
	select {
	case <-done:
		return nil
	case <-time.After(settleTime):
		return fmt.Errorf("schedule: Shutdown: Observer.Missed has not returned: %w",
			context.Cause(s.drainCtx))
	}
}
