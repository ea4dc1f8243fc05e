package schedule

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"
)

// settleTime is how long Shutdown still waits after its context has ended.
const settleTime = time.Second

// Shutdown stops the scheduler. The replica stops claiming ticks, and immediately releases claims
// that it has not committed, so that other replicas run those ticks. The client stays open.
//
// Runs in progress may finish until ctx ends. Shutdown then cancels their contexts and returns
// within a second, with an error that names their jobs and matches the error of ctx. A run that
// ignores its context continues and keeps its run lock. If a run calls Shutdown itself, that call
// waits until ctx ends.
//
// Further calls wait for the first one and return the same result. Runs are canceled as soon as
// the context of any caller ends.
func (s *Scheduler) Shutdown(ctx context.Context) error {
	if ctx == nil {
		return fmt.Errorf("schedule: Shutdown: %w", invalid("the context is nil"))
	}
	s.mu.Lock()
	previous := s.state
	s.state = stateShutDown
	s.mu.Unlock()
	defer context.AfterFunc(ctx, func() { s.cancelDrain(ctx.Err()) })()
	if previous == stateShutDown {
		<-s.stopped
		return s.shutdownErr
	}
	claimsDone := s.claims.close()
	s.cancelClaims()
	if previous == stateStarted {
		<-s.gocronStarted
	}
	<-claimsDone
	missedErr := make(chan error, 1)
	go func() { missedErr <- s.drainMissedCalls() }()
	runsErr := s.runner.drain(s.drainCtx)
	s.shutdownErr = cmp.Or(runsErr, <-missedErr)
	s.stopControls() // after the last run, so that Cancel also works during Shutdown
	close(s.drained)
	_ = s.gocron.Shutdown()
	s.background.Wait()
	s.tickLog.Flush()
	close(s.stopped)
	return s.shutdownErr
}

// drainMissedCalls waits for calls of Observer.Missed, with the same time limit as for runs.
func (s *Scheduler) drainMissedCalls() error {
	done := s.missedCalls.close()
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

// inflight counts operations in progress. Unlike a sync.WaitGroup, it can be closed to new ones.
type inflight struct {
	mu     sync.Mutex // guards the fields below
	count  int
	closed bool
	done   chan struct{} // created by close
}

// enter registers an operation, or returns false after close. If it returns true, the caller must
// call leave.
func (f *inflight) enter() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.count++
	return true
}

func (f *inflight) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count--
	if f.count == 0 && f.closed {
		close(f.done)
	}
}

// close rejects new operations, and returns a channel that is closed when the last one has left.
// It must be called only once.
func (f *inflight) close() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.done = make(chan struct{})
	if f.count == 0 {
		close(f.done)
	}
	return f.done
}
