package status

import (
	"slices"
	"time"
)

// This file says which jobs have metrics of their own. A service can have a row or a one-time job
// for each customer or order.

const (
	// maxMeasured is how many rows have metrics of their own, and how many other one-time jobs. It
	// bounds the series that Prometheus stores, and the alerts that fire when all fail together.
	maxMeasured = 100
	// longRun is how long a job runs before it gets metrics, which the alerts about hanging runs need.
	longRun = 10 * time.Minute
)

// measuredJobs returns the jobs that have metrics of their own.
func (v *snapshot) measuredJobs() []*job {
	var recurring, rows, oneTime []*job
	for _, j := range v.jobs {
		switch {
		case j.isRow:
			rows = append(rows, j)
		case j.isOneTime:
			oneTime = append(oneTime, j)
		default:
			recurring = append(recurring, j)
		}
	}
	return slices.Concat(recurring, limitSeries(rows, v.now), limitSeries(oneTime, v.now))
}

// limitSeries returns all jobs, unless there are more than maxMeasured. It then selects up to that
// many that can raise an alert. Jobs that owe ticks come first, and paused jobs last. In between,
// rarer problems come first, so that a problem of many jobs does not hide another.
func limitSeries(jobs []*job, now time.Time) []*job {
	if len(jobs) <= maxMeasured {
		return jobs
	}
	var owing, slow, conflicting, failing, paused []*job
	for _, j := range jobs {
		switch start := j.runStart(); {
		case j.IsPaused():
			paused = append(paused, j)
		case j.isInArrears(now):
			owing = append(owing, j)
		case !start.IsZero() && now.Sub(start) > longRun:
			slow = append(slow, j)
		case len(j.Failures()) > 0:
			failing = append(failing, j)
		case j.Conflict.InForce():
			conflicting = append(conflicting, j)
		}
	}
	slices.SortStableFunc(owing, func(a, b *job) int { return a.OwedSince.Compare(b.OwedSince) })
	problems := [][]*job{failing, slow, conflicting}
	slices.SortStableFunc(problems, func(a, b []*job) int { return len(a) - len(b) })
	selected := slices.Concat(owing, slices.Concat(problems...), paused)
	return selected[:min(len(selected), maxMeasured)]
}
