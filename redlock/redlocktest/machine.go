package redlocktest

import (
	"sync/atomic"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/redlock"
)

// A machine is a client's clock: the system clocks, with an adjustable wall clock offset.
type machine struct{ ahead atomic.Int64 }

// Now reads both clocks.
func (m *machine) Now() clock.Reading {
	now := clock.System{}.Now()
	now.Wall += time.Duration(m.ahead.Load())
	return now
}

// StepClock moves the wall clock of the client's machine by d, and leaves its monotonic clock
// unchanged. A forward step is what a process sees after its machine was suspended for d. A lock
// that expired meanwhile is reported as lost on the first check, although no timer has fired.
func (q *Quorum) StepClock(c *redlock.Client, d time.Duration) {
	if p := q.process(c); p != nil {
		p.machine.ahead.Add(int64(d))
	}
}
