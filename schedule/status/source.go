package status

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

const (
	// freshFor is how long an answer of the nodes is used before they are asked again.
	freshFor = time.Second
	// silentAfter is how long the page waits for a node before it says that there is no answer.
	silentAfter = 150 * time.Millisecond
	// usualWait is how long a request waits for a reading; after that it gets the one before. If that
	// is older than recentFor, it waits up to mostWait: thousands of jobs take seconds.
	usualWait = time.Second
	recentFor = 10 * time.Second
	mostWait  = 5 * time.Second
	// headStart lets the checks of the nodes go first. Behind other questions their latency would be
	// that of two round trips.
	headStart = 10 * time.Millisecond
)

// A source asks the nodes on behalf of all handlers of one Scheduler.
type source struct {
	bridge.Scheduler
	localJobs func() []schedule.JobInfo

	reading refresh // the nodes and this replica's jobs, for Page and Metrics
	listing refresh // all other jobs, for Page
	probing refresh // for Health

	mu      sync.Mutex // guards below
	checks  []check    // one for each node
	records records    // of this replica's jobs
	list    jobList
	others  records // of some listed jobs that this replica does not have
}

// A check is the last answer of a node.
type check struct {
	report quorum.NodeReport
	asked  time.Time // since when the next is awaited; zero: it is not
}

// sourceOf returns the one source of a Scheduler.
func sourceOf(s *schedule.Scheduler) (*source, error) {
	d := bridge.OpenScheduler(s)
	if d.Engine == nil {
		return nil, errors.New("the Scheduler is nil: make one with schedule.New")
	}
	d.Shared.CompareAndSwap(nil,
		&source{Scheduler: d, localJobs: s.Jobs, checks: make([]check, d.Engine.Nodes())})
	return d.Shared.Load().(*source), nil
}

// look returns what is known of this replica's jobs, after asking the nodes if that is due. If no
// majority votes it blocks for usualWait at most, else for mostWait; or until ctx ends.
func (s *source) look(ctx context.Context) *snapshot {
	readAt := func() time.Time { return s.known().at }
	return s.snapshot(s.awaitReading(ctx, s.reading.start(s.read), usualWait, readAt))
}

// lookAtAll is like look, but adds the other jobs that the nodes list, and blocks for silentAfter
// at most if no majority votes.
func (s *source) lookAtAll(ctx context.Context) *snapshot {
	read := s.listing.start(func() {
		<-s.reading.start(s.read)
		s.readOthers()
	})
	v := s.snapshot(s.awaitReading(ctx, read, silentAfter, func() time.Time {
		_, others := s.knownOthers()
		return others.at
	}))
	s.addOthers(v)
	return v
}

// awaitReading waits for a reading, and reports whether it or a recent one is there.
func (s *source) awaitReading(
	ctx context.Context, read <-chan struct{}, patience time.Duration, readAt func() time.Time,
) bool {
	return await(ctx, read, patience) || s.nodes().HasQuorum() &&
		(await(ctx, read, usualWait-patience) || s.Now().Sub(readAt()) < recentFor ||
			await(ctx, read, mostWait-usualWait))
}

// await reports whether done was closed within d, and before ctx ended.
func await(ctx context.Context, done <-chan struct{}, d time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(clock.Ahead(d)):
	case <-ctx.Done():
	}
	return false
}

func (s *source) known() records {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.records
}

// read makes one reading: how the nodes are, and what they have on record of this replica's jobs.
func (s *source) read() {
	checked := make(chan struct{})
	go func() {
		defer close(checked)
		s.checkNodes()
	}()
	await(context.Background(), checked, headStart)
	var names []string
	for _, j := range s.localJobs() {
		names = append(names, j.Name)
	}
	old := s.known()
	fresh := s.readRecords(names, old)
	if len(names) == 0 { // only the checks show whether a majority answers
		if <-checked; !s.nodes().majorityAnswers() {
			fresh.at, fresh.failed = old.at, true
		}
	}
	s.mu.Lock()
	s.records = fresh
	s.mu.Unlock()
	<-checked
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
