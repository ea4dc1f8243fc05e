package wrapper

import (
	"context"

	"github.com/quorumlock/quorumlock/schedule/internal/tick/runs"
)

// Start implements gocron.Scheduler. The runs at the start follow from SchedulerStarted.
func (s *lockedScheduler) Start() {
	s.starting.Acquire()
	defer s.starting.Release()
	s.awaitGocron() // just after StopJobs, gocron would take the scheduler for started
	s.beforeStart = s.table.awaitingStart()
	s.Scheduler.Start()
	s.beforeStart = nil
}

// started is called inside Start, once gocron has set its timers.
func (s *lockedScheduler) started() {
	for _, j := range s.beforeStart {
		if s.table.byID(j.ID) == nil {
			j.leftOutByStart()
		}
	}
	s.wasStarted.Store(true)
	s.group.noteStart()
	for _, j := range s.table.start() {
		j.started()
	}
	s.claims.Started()
}

// isActive reports whether gocron is started, and not about to stop.
func (s *lockedScheduler) isActive() bool { return s.stopping.Load() == 0 && s.table.isStarted() }

// StopJobs implements gocron.Scheduler.
func (s *lockedScheduler) StopJobs() error {
	return s.stop(context.Background(), s.Scheduler.StopJobs)
}

// StopJobsWithContext implements gocron.Scheduler.
func (s *lockedScheduler) StopJobsWithContext(ctx context.Context) error {
	return s.stop(ctx, func() error { return s.Scheduler.StopJobsWithContext(ctx) })
}

// Shutdown implements gocron.Scheduler.
func (s *lockedScheduler) Shutdown() error {
	return s.shutDown(context.Background(), s.Scheduler.Shutdown)
}

// ShutdownWithContext implements gocron.Scheduler.
func (s *lockedScheduler) ShutdownWithContext(ctx context.Context) error {
	return s.shutDown(ctx, func() error { return s.Scheduler.ShutdownWithContext(ctx) })
}

// stop stops gocron, and waits for the reports of the runs that this has interrupted. A call that
// comes meanwhile does not wait for them, because it may be part of such a report.
func (s *lockedScheduler) stop(ctx context.Context, stopGocron func() error) error {
	first := s.stopping.Add(1) == 1
	defer s.stopping.Add(-1)
	err := stopGocron()
	if first {
		s.claims.Stopped(ctx)
	}
	return err
}

// shutDown stops gocron for good. It drops all jobs, and logs the one-time jobs that have not run.
func (s *lockedScheduler) shutDown(ctx context.Context, stopGocron func() error) error {
	s.cancel()
	err := s.stop(ctx, stopGocron)
	for _, j := range s.table.shutDown() {
		j.removeIfFinished()
		j.warnIfDropped(runs.ErrShutDown)
	}
	s.group.remove(s)
	s.claims.Close()
	s.log.Flush()
	return err
}
