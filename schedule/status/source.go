package status

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/door"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	// freshFor is how long an answer of the nodes is used before they are asked again.
	freshFor = time.Second
	// silentAfter is how long the page waits for a node before it says that there is no answer.
	silentAfter = 200 * time.Millisecond
	// mostWait is how long a request waits for a reading. After that it gets the one before.
	mostWait = time.Second
)

// A source asks the nodes on behalf of all handlers of one Scheduler.
type source struct {
	door.Scheduler
	localJobs func() []schedule.JobInfo

	checking, reading refresh

	mu      sync.Mutex // guards below
	checks  []check    // one for each node
	records records
}

// A check is the last answer of a node.
type check struct {
	report quorum.NodeReport
	asked  time.Time // since when the next is awaited; zero: it is not
}

// sourceOf returns the one source of a Scheduler.
func sourceOf(s *schedule.Scheduler) (*source, error) {
	d := door.OpenScheduler(s)
	if d.Engine == nil {
		return nil, errors.New("the Scheduler is nil: make one with schedule.New")
	}
	d.Shared.CompareAndSwap(nil,
		&source{Scheduler: d, localJobs: s.Jobs, checks: make([]check, d.Engine.Nodes())})
	return d.Shared.Load().(*source), nil
}

// look returns what is known, after asking the nodes if that is due. It blocks for mostWait at most,
// or until ctx ends. With hurry it gives up after silentAfter if no majority has answered by then.
func (s *source) look(ctx context.Context, hurry bool) *snapshot {
	ctx, cancel := context.WithTimeout(ctx, mostWait)
	defer cancel()
	checked, read := s.checking.start(s.checkNodes), s.reading.start(s.readRecords)
	if hurry {
		soon, cancel := context.WithTimeout(ctx, silentAfter)
		defer cancel()
		if !await(soon, checked, read) && !s.nodes().HasQuorum() {
			return s.snapshot(false)
		}
	}
	return s.snapshot(await(ctx, checked, read))
}

// await reports whether all channels were closed before ctx ended.
func await(ctx context.Context, all ...<-chan struct{}) bool {
	for _, done := range all {
		select {
		case <-done:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// checkNodes asks each node by itself, so that it shows which of them keep the page waiting.
func (s *source) checkNodes() {
	var all sync.WaitGroup
	defer all.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.checks {
		s.checks[i].asked = time.Now()
		all.Go(func() {
			report := s.Engine.Check(context.Background(), i)
			s.mu.Lock()
			defer s.mu.Unlock()
			s.checks[i] = check{report: report}
		})
	}
}

// A refresh runs one piece of work at a time, with a rest of freshFor after each.
type refresh struct {
	mu    sync.Mutex    // guards below
	done  chan struct{} // of the last work
	busy  bool
	ended time.Time
}

// start begins the work if it is due, and returns a channel that is closed when the newest work has
// ended. The work belongs to no request, so one that is cancelled does not spoil it for the others.
// It ends by the time-outs of the nodes.
func (r *refresh) start(work func()) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.busy || time.Since(r.ended) < freshFor {
		return r.done
	}
	r.busy, r.done = true, make(chan struct{})
	go func() {
		work()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.busy, r.ended = false, time.Now()
		close(r.done)
	}()
	return r.done
}
