package locker

import (
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// minClockWarning is the smallest difference of clocks that gets a warning.
const minClockWarning = time.Second

// checkClock warns when this machine's clock begins to differ from the nodes' by half the time that
// a tick has. gocron follows the machine, and Grace follows the nodes.
func (r *tracker) checkClock() {
	behind, _ := r.access.Nodes.Offset()
	shortest := spec.MaxDefaultGrace
	r.mu.Lock()
	for _, t := range r.jobs {
		shortest = min(shortest, t.Ticks.MaxGrace())
		if len(t.listed) > 1 {
			shortest = min(shortest, t.listed[1].Sub(t.listed[0]))
		}
	}
	r.mu.Unlock()
	switch limit := max(shortest/2, minClockWarning); {
	case behind.Abs() < limit/2:
		r.warnedOfClock = false
	case behind.Abs() >= limit && !r.warnedOfClock:
		r.warnedOfClock = true
		r.access.Logger.Warn("schedule: this machine's clock differs from the nodes', which can cost"+
			" ticks", "ahead_by", -behind.Round(time.Millisecond),
			"advice", "synchronize the clocks of the replicas and of Redis, or use schedule.New")
	}
}
