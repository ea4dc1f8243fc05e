package wrapper

import (
	"slices"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// advanceStart keeps a start time from leaving out ticks, if a later WithStartImmediately overrides
// it. Suppose that all jobs start at 00:04 by a global option, and that one starts immediately at
// 00:00:30. Plain gocron runs its ticks of 00:01 to 00:03.
//
// The start time is moved, and not dropped, because the later ticks depend on its zone and phase.
func (p *jobPlan) advanceStart(now time.Time, interval time.Duration) {
	ahead := p.Start.Sub(now)
	if ahead <= 0 || !gocronx.OverridesStartTime(p.options) {
		return
	}
	switch stride := int(spec.Spec{Schedule: p.Schedule}.Stride()); {
	case interval > 0:
		p.Start = p.Start.Add(-(ahead - 1).Truncate(interval))
	case stride > 1:
		for p.Start.After(now) {
			p.Start = strideBefore(p.Start, p.Schedule, stride)
		}
	default:
		p.Start = now.Add(-time.Second).In(p.Start.Location())
	}
	p.options = append(gocronx.WithoutStartTime(p.options),
		gocron.WithStartAt(gocron.WithStartDateTimePast(p.Start)))
}

// startLeavesTicksOut reports whether the job would have a tick between now and its start time. A
// start within the first interval only sets the phase.
func (p *jobPlan) startLeavesTicksOut(now time.Time) bool {
	if p.unaligned > 0 {
		return p.Start.After(now.Add(p.unaligned))
	}
	return !p.hasOwnCron() && slices.ContainsFunc(p.spec.NextTimes(now, 1), p.Start.After)
}

// strideBefore returns a time in the day, week or month that is stride of them before that of at.
func strideBefore(at time.Time, schedule gocron.JobSchedule, stride int) time.Time {
	switch schedule.(type) {
	case gocron.WeeklyJobSchedule:
		return at.AddDate(0, 0, -7*stride)
	case gocron.MonthlyJobSchedule:
		return at.AddDate(0, -stride, 1-at.Day()) // not each month has a 31st
	}
	return at.AddDate(0, 0, -stride)
}
