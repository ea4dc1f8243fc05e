package schedule

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// A record lets the nodes know what people want to read later: that there is the job, and how its
// runs end. Only a job with several attempts waits for that, see confirmEnd. nil: the job
// has no history.
type record struct {
	access bridge.Access
	job    string
	plan   script.Plan
}

const (
	// mostError is how much of the error of a run is kept, in bytes.
	mostError = 200
)

// keptFor is how long the nodes keep a tick at least, as far as quorum.MostTicks allows. A gap among
// the ticks can only be found until the nodes drop the ticks after it.
const keptFor = 20 * time.Second

// ticksToKeep returns the length of the history of a job whose ticks can be an interval apart. An
// interval of 0 is unknown.
func ticksToKeep(history int, interval time.Duration) int {
	if history == 0 || interval <= 0 {
		return history
	}
	return max(history, int(min(keptFor/interval, quorum.MostTicks)))
}

// newRecord makes the record of a job; nil if it is to keep no ticks.
func newRecord(
	access bridge.Access, job string, ticks int, grace time.Duration, words string,
) *record {
	if ticks == 0 {
		return nil
	}
	return &record{access: access, job: job, plan: script.Plan{Keep: max(ticks, leastHistory),
		Grace: grace, Words: spec.Shorten(words)}}
}

// ended puts the end of a run on record. It is called before the run lock is freed, because the two
// messages can then go together.
func (g *grant) ended(outcome string, began time.Time, took time.Duration, err error) {
	if g.record != nil { // a run on request is no tick, and has none
		g.record.access.Engine.Note(g.end(outcome, began, took, err))
	}
}

// end makes the note of how the run has ended.
func (g *grant) end(outcome string, began time.Time, took time.Duration, err error) quorum.Note {
	course := script.Course{Fencing: g.fencing, Attempt: g.earlier + 1, Outcome: outcome, Began: began,
		Took: took, Owner: g.owner}
	if err != nil {
		course.Err = spec.Truncate(err.Error(), mostError)
	}
	return quorum.Note{Job: g.record.job, Plan: g.record.plan, Tick: g.at.UnixMilli(), Course: course}
}

// skipped puts on record that nobody runs the tick. The mark says so, too, but only on the nodes
// where no rival had claimed the tick, and these can be a bare majority.
func (g *grant) skipped() { g.ended(script.OutcomeSkip, g.at, 0, nil) }

// pause waits for d, and reports whether ctx has not ended by then.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// A told is the lock of a run that a Locker has let begin. When gocron gives it back, the run has
// ended. How it ended gocron tells nobody.
type told struct {
	*redlock.Lock
	once sync.Once
	end  func()
}

// Unlock is for gocron.Lock.
func (t *told) Unlock(ctx context.Context) error {
	t.once.Do(t.end)
	return t.Lock.Unlock(ctx)
}
