package wrapper

import (
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A runCause says why gocron has fired a job.
type runCause int

const (
	byTick     runCause = iota
	byStart             // WithStartImmediately, or the run of an immediate job
	byRunNow            // Job.RunNow
	byOperator          // Trigger or Rerun
	byScan              // a catch-up run or a further attempt
	causes
)

// runRequests counts the runs outside the schedule of one job that gocron has yet to fire.
//
// gocron's calls of Lock look the same for a tick and for RunNow. A call counts as a tick if one has
// become due since the last request. Otherwise it uses up a request, if there is one. So a job never
// has more runs than ticks and requests together, even if ticks have waited in gocron's queue.
type runRequests struct {
	mu     sync.Mutex // guards the fields below
	counts [causes]int
	since  time.Time // only a tick after this time goes before the requests
}

// add records a request at the given time. Those for the run at the start count as one, and so do
// those of scans.
func (r *runRequests) add(cause runCause, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if cause == byStart || cause == byScan {
		r.counts[cause] = 1
	} else {
		r.counts[cause]++
	}
	r.since = clock.Later(r.since, now)
}

// addStart records the request of an immediate job, which has no ticks.
func (r *runRequests) addStart() { r.add(byStart, time.Time{}) }

// withdraw removes one request, and reports whether there was one.
func (r *runRequests) withdraw(cause runCause) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts[cause] == 0 {
		return false
	}
	r.counts[cause]--
	return true
}

// withdrawOffers removes the requests of operators and scans, which other replicas can serve.
func (r *runRequests) withdrawOffers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts[byOperator] = 0
	r.counts[byScan] = 0
}

// take returns the cause of a call, given the newest tick that is due, and uses up its request.
func (r *runRequests) take(due time.Time) runCause {
	r.mu.Lock()
	defer r.mu.Unlock()
	if due.After(r.since) {
		r.since = due
		return byTick
	}
	for cause := range causes {
		if r.counts[cause] > 0 {
			r.counts[cause]--
			return cause
		}
	}
	return byTick
}

func (r *runRequests) count(cause runCause) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts[cause]
}

// isUnused reports whether a job with ticks has had neither a request nor a tick.
func (r *runRequests) isUnused() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.since.IsZero()
}

func (r *runRequests) isEmpty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.counts == [causes]int{}
}
