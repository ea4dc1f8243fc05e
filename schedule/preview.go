package schedule

import (
	"context"
	"fmt"
	"time"
)

// maxPreview is how many ticks Preview lists at most.
const maxPreview = 1000

// Preview checks a job as if it were a row of a [Source], for example before a form stores it. It
// returns the description of the schedule and the next n ticks, in UTC. There are fewer if the
// schedule ends, and none if it has ended. n must be from 0 to 1000, and j.Run may be nil. Pass the
// final name, because WithSpread depends on it.
//
// A crontab's own CRON_TZ takes priority over [WithZone]. The description names the zone that
// applies, unless that is UTC, and the ticks follow it.
//
// Preview does not contact the nodes and changes nothing. Its error matches redlock.ErrInvalid. The
// text is meant for developers: it starts with the job's name, and may name Go functions.
func (s *Scheduler) Preview(j Job, n int) (description string, next []time.Time, err error) {
	j.Run = func(context.Context, Tick) error { return nil }
	p, err := s.parser.parseRow(j)
	if err == nil && (n < 0 || n > maxPreview) {
		err = invalid("n is %d: must be from 0 to %d", n, maxPreview)
	}
	if err != nil {
		return "", nil, fmt.Errorf("schedule: Preview %s: %w", quotedName(j.Name), err)
	}
	next = nextTicks(p.spec, sinceOf(j, p.spec), s.clock.Now(), n, time.UTC)
	return p.spec.Description(), next, nil
}
