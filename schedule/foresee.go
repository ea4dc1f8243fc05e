package schedule

import (
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A lister lists the next n instants, like NextRuns of a gocron.Job.
type lister func(n int) ([]time.Time, error)

// foresee lets look read what gocron would list as the next instants of each plan if it were
// started at a moment. gocron itself is asked only for plans without a calendar, because starting
// and stopping a scheduler costs far more than reading one.
func foresee(
	plans []plan, location *time.Location, moment time.Time,
	look func(i int, next lister),
) {
	others := make(map[int]plan)
	for i, p := range plans {
		fresh, _ := p.again(moment) // fails if there was nothing left at that moment
		switch {
		case fresh.definition == nil:
		case fresh.calendar != nil:
			look(i, fresh.listAfter(moment))
		default:
			others[i] = fresh
		}
	}
	if len(others) > 0 {
		askGocron(others, location, moment, look)
	}
}

// listAfter lists the instants of the plan's calendar after a moment.
func (p plan) listAfter(moment time.Time) lister {
	instants, end := cron{p.calendar, p.location}, p.end()
	return func(n int) (all []time.Time, _ error) {
		for at := moment.In(p.location); len(all) < n; all = append(all, at) {
			if at = instants.Next(at); !end.IsZero() && !at.Before(end) {
				break
			}
		}
		return all, nil
	}
}

// askGocron is foresee by a scheduler that is thrown away afterwards.
func askGocron(
	plans map[int]plan, location *time.Location, moment time.Time, look func(i int, next lister),
) {
	_ = withScratch(location, moment, func(s gocron.Scheduler) error {
		jobs := make(map[int]gocron.Job)
		for i, p := range plans {
			policy := gocron.WithDaylightSavingsTimePolicy(p.asked.policy)
			jobs[i], _ = s.NewJob(p.definition, gocron.NewTask(func() {}),
				append([]gocron.JobOption{policy}, p.options...)...)
		}
		s.Start()
		for i, j := range jobs {
			if j != nil {
				look(i, j.NextRuns)
			}
		}
		return nil
	})
}
