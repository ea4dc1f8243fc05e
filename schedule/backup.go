package schedule

import (
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
)

const (
	// maxBackupDelay is how long gocron has to fire a tick before a backupTimer starts it.
	maxBackupDelay = time.Second
	// maxRearmTime is how long gocron may need after Lock to set its timer, in a large burst.
	maxRearmTime = time.Minute
)

// errFiredLate ends a call of Lock for a tick that the backupTimer has started.
var errFiredLate = fmt.Errorf("%w: gocron fired it late: %w", ErrTickTaken, redlock.ErrHeld)

// A backupTimer makes a job's next tick independent of how long Lock waits. gocron sets its own
// timer only after Lock has returned, and drops the ticks that have passed by then. The backupTimer
// starts those ticks, until gocron fires one again.
//
// Waiting outside Lock would also work, but would hide every run that has waited from gocron's
// monitors and listeners.
type backupTimer struct {
	mu      sync.Mutex // guards the fields below
	timer   *time.Timer
	started int64 // the ID of the last tick that the timer has started
}

// cover sets the timer for the tick after t, which gocron has fired. Call done when Lock returns.
// started reports whether the timer has started t itself.
func (b *backupTimer) cover(d *dispatcher, j *job, t claim.Tick) (done func(), started bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.arm(d, j, t)
	return func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if t.Next.Sub(d.clock.Now()) > min(t.Interval()/2, maxRearmTime) {
			b.disarm()
		}
	}, b.started == t.ID()
}

// arm sets the timer for the tick after t. b.mu must be held.
func (b *backupTimer) arm(d *dispatcher, j *job, t claim.Tick) {
	b.disarm()
	if t.Next.IsZero() || d.hasGocronLimit() { // at its limit, gocron drops ticks on purpose
		return
	}
	at := t.Next
	wait := at.Add(min(t.Interval()/4, t.Grace/4, maxBackupDelay)).Sub(d.clock.Now())
	var timer *time.Timer
	timer = time.AfterFunc(clock.TimerDelay(wait), func() {
		times := append(nextTicks(j.spec, at, time.Time{}, 2, at.Location()), time.Time{})
		if !times[0].Equal(at) || j.isRemoved() || !d.life.claims.Enter() {
			return
		}
		defer d.life.claims.Leave()
		next := j.ticks.Tick(at, times[1])
		b.mu.Lock()
		current := b.timer == timer
		if current {
			b.started = next.ID()
			b.arm(d, j, next)
		}
		b.mu.Unlock()
		if current && next.TimeLeft(d.clock.Now()) > 0 {
			d.startUnfired(dueTick{Tick: next, job: j, dueHere: true})
		}
	})
	b.timer = timer
}

// disarm stops the timer. b.mu must be held.
func (b *backupTimer) disarm() {
	if b.timer != nil {
		b.timer.Stop()
		b.timer = nil
	}
}
