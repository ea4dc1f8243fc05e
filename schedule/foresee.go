package schedule

import "time"

// A lister lists the next n instants, like NextRuns of a gocron.Job.
type lister func(n int) ([]time.Time, error)

// foresee lets look read what gocron would list as the next instants of each plan if it were
// started at a moment.
func foresee(
	plans []plan, location *time.Location, moment time.Time,
	look func(i int, next lister),
) {
	for i, p := range plans {
		fresh, _ := p.again(moment) // fails if there was nothing left at that moment
		if fresh.calendar != nil {
			look(i, fresh.listAfter(moment.In(location)))
		}
	}
}

// listAfter lists the instants of the plan's calendar after a moment.
func (p plan) listAfter(moment time.Time) lister {
	instants, end := cron{p.calendar, p.location}, p.end()
	return func(n int) (all []time.Time, _ error) {
		for at := moment; len(all) < n; all = append(all, at) {
			if at = instants.Next(at); !end.IsZero() && !at.Before(end) {
				break
			}
		}
		return all, nil
	}
}
