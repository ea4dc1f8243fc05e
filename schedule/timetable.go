package schedule

import (
	"errors"
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

// A timetable lists the next scheduled times of jobs.
type timetable struct {
	life     *lifecycle
	clock    *backend.NodeClock
	location *time.Location
}

// runTimes returns gocron's list of the job's next run times, cut off at WithStopAt.
func (tt *timetable) runTimes(j *job, n int) ([]time.Time, error) {
	times, err := j.gocron.NextRuns(n)
	if j.retired.Load() != nil {
		return nil, nil
	}
	if err == nil && j.once != nil { // gocron does not have its times
		return tt.upcoming(j, n), nil
	}
	listsNone := err == nil && len(times) == 0
	if listsNone && tt.life.currentState() == stateStarted && !tt.clock.Synced() {
		// gocron does not start until a majority of the nodes answers. Use this machine's clock.
		times = j.spec.NextTimes(tt.clock.Now(), n)
	}
	if errors.Is(err, gocron.ErrJobNotFound) && j.pastStopAt(tt.clock.Now()) && !j.isRemoved() {
		return nil, nil // gocron has removed the job itself
	}
	if i := slices.IndexFunc(times, j.pastStopAt); i >= 0 {
		return times[:i], err
	}
	return times, err
}

// upcoming returns up to n scheduled times that are in the future. It does not ask gocron, whose
// one goroutine also fires the ticks: a scrape calls upcoming for every job.
func (tt *timetable) upcoming(j *job, n int) []time.Time {
	if tt.life.currentState() != stateStarted {
		return nil
	}
	next := nextTicks(j.spec, j.since(), tt.clock.Now().Add(-j.delay), n, tt.location)
	for i := range next {
		next[i] = next[i].Add(j.delay)
	}
	return next
}

// nextTicks returns up to n ticks that are after now and not before since, in the given zone.
func nextTicks(sp spec.Spec, since, now time.Time, n int, zone *time.Location) (next []time.Time) {
	if since.After(now) {
		now = since.Add(-1)
	}
	for _, at := range sp.NextTimes(now, n) {
		if at.Before(gocronx.Never) && sp.Includes(at) {
			next = append(next, at.In(zone))
		}
	}
	return next
}

// recordTTL returns how long the nodes must keep the job's tick records.
func (tt *timetable) recordTTL(j *job) time.Duration {
	next, err := tt.runTimes(j, 2)
	if err != nil || len(next) < 2 {
		return j.ticks.Tick(time.Time{}, time.Time{}).RecordTTL()
	}
	return j.ticks.Tick(next[0], next[1]).RecordTTL()
}
