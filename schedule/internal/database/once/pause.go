package once

import (
	"context"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

// Pause lets a Store wait between two transactions of one call of Advance, whose context is ctx. It
// returns false if ctx has ended or the Scheduler is shutting down, and no transaction may follow.
//
// A tick gives up its places meanwhile, and then queues for them again. Suppose that 100 ticks of
// 10:00 conflict with each other. If they slept in the replica's eight slots, an unrelated tick of
// 10:00 would wait for all their pauses.
func Pause(ctx context.Context, d time.Duration) bool {
	if s, ok := ctx.Value(stayKey{}).(*stay); ok {
		return s.pause(ctx, d)
	}
	return ctx.Err() == nil && clock.Sleep(ctx, d)
}

type stayKey struct{}

// A stay is the use of places by one run. Its calls of pause must not overlap.
type stay struct {
	job  *Job
	at   time.Time
	held places          // none for a manual run or a rerun
	run  context.Context // ends when Job.Call returns
}

// beginStay returns a context for Pause. The caller must call end when the run's job has returned.
func (j *Job) beginStay(ctx context.Context, r Run) (_ context.Context, end func()) {
	s := &stay{job: j, at: r.At}
	s.run, end = context.WithCancel(context.Background())
	if held := j.held.Load(); held != nil && !r.isRequest() {
		s.held = slices.Clone(*held)
	}
	return context.WithValue(ctx, stayKey{}, s), end
}

func (s *stay) pause(ctx context.Context, d time.Duration) bool {
	claims := s.job.driver.config.Claims
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(claims, cancel)()
	for _, place := range s.held {
		place.Vacate()
	}
	clock.Sleep(ctx, d)
	for i := 0; i < len(s.held) && ctx.Err() == nil; i++ {
		s.held[i] = s.requeue(ctx, s.held[i].Pool())
	}
	return ctx.Err() == nil && claims.Err() == nil
}

// requeue blocks until a pool grants a place, or ctx ends. The end of the run frees the place.
func (s *stay) requeue(ctx context.Context, pool *slots.Pool) *slots.Slot {
	ready := make(chan struct{})
	place := pool.Request(slots.Request{Job: s.job.name, At: s.at, Place: s.job.now(),
		Ready: func() { close(ready) }})
	context.AfterFunc(s.run, place.Release)
	if !place.Granted() {
		select {
		case <-ready:
		case <-ctx.Done():
		}
	}
	return place
}
