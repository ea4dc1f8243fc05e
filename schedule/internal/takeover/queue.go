package takeover

import (
	"math"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// never is before every monotonic reading. Those are negative in virtual time.
const never = time.Duration(math.MinInt64)

// A queue bounds the age of the ticks in one of gocron's queues. It is known to be empty only when
// a refusal has freed a slot, and no call has followed.
type queue struct {
	earliest time.Duration // no tick in the queue was due before
	calls    int           // in progress
	occupied bool          // the last answer was yes, and that run may still have its slot
	refillBy time.Duration // monotonic; a call until then may have waited for the last refusal
}

// add records that a tick may have entered the queue at the given time.
func (q *queue) add(at clock.Reading) {
	empty := q.calls == 0 && !q.occupied && at.Mono > q.refillBy
	if empty || at.Wall < q.earliest {
		q.earliest = at.Wall
	}
}

// start records a yes. No replica has run the ticks that are still queued, and one that does will
// store a later mark. So they count as due when gocron asked for this one.
func (q *queue) start(asked time.Duration) {
	q.calls--
	q.occupied, q.earliest = true, max(q.earliest, asked)
}

// refuse records a no.
func (q *queue) refuse(refillBy time.Duration) {
	q.calls--
	q.occupied, q.refillBy = false, refillBy
}

// A job is what the calls have shown about one of gocron's jobs.
type job struct {
	queue                   // of gocron.WithSingletonMode
	asked  clock.Reading    // the last call
	before clock.Reading    // the call before that
	dues   [2]time.Duration // of the last call, and of the one before

	onSecond  bool // a tick was due early in a second, as a crontab's are
	matched   bool // a leader has stored a mark at one of its ticks
	unmatched bool // a working leader has stored none at one of its ticks

	firstWait *Report // its wait for new nodes, until its interval shows whether that cost ticks
}

// setBack returns how far the wall clock was set back since gocron set the job's timer. That was at
// the last call, or earlier if that call was queued.
func (j *job) setBack(now clock.Reading) time.Duration {
	d := max(j.asked.Wall-j.asked.Mono, j.before.Wall-j.before.Mono) - (now.Wall - now.Mono)
	if d < askDelay {
		return 0
	}
	return d
}

// hasCommonTicks reports whether the job seems to be due at the same times on all replicas, unlike
// a DurationJob. Only the log depends on it.
func (j *job) hasCommonTicks() bool { return j.matched || j.onSecond && !j.unmatched }
