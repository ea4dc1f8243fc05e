package member

import (
	"context"
	"sync/atomic"
	"time"
)

// sweepInterval is the time between two sweeps of a sweeper. It equals the pause in sweep.lua.
const sweepInterval = 30 * time.Second

// A sweeper deletes a node's expired spares for a client without the restart guard. Such a client
// has no health checks, which otherwise do that. It sends nothing while it is idle, so its requests
// start the sweeps. No request waits for one.
type sweeper struct {
	m     *member
	dueAt atomic.Int64 // see env.Timestamp

	cancel context.CancelFunc // nil unless a sweep is running; guarded by member.mu
}

// startIfDue starts a sweep in the background. No mutex may be held.
func (s *sweeper) startIfDue() {
	m := s.m
	now := m.Timestamp(time.Now())
	if now < time.Duration(s.dueAt.Load()) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed || s.isRunning() {
		return
	}
	s.dueAt.Store(int64(now + sweepInterval))
	var ctx context.Context
	ctx, s.cancel = context.WithCancel(context.Background())
	go s.run(ctx)
}

// run sweeps until the pass has ended, the time for a request is up, or the member is closed.
func (s *sweeper) run(ctx context.Context) {
	m := s.m
	m.guard.SweepSpares(ctx, m.RequestTimeout())
	m.mu.Lock()
	defer m.mu.Unlock()
	s.stop()
	s.cancel = nil
	m.signalIdle()
}

// isRunning is called with m.mu held.
func (s *sweeper) isRunning() bool { return s.cancel != nil }

// stop interrupts a running sweep. Called with m.mu held.
func (s *sweeper) stop() {
	if s.isRunning() {
		s.cancel()
	}
}
