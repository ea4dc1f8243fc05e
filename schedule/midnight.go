package schedule

import (
	"fmt"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// midnightWarning says so if the gocron of this program would lose the plan's job within a year; "" if it
// would not. Version 2.21 counts days from midnight, and in some zones the clocks skip that.
func (p plan) midnightWarning(now time.Time) string {
	if p.calendar != nil {
		return ""
	}
	year, month, today := now.In(p.location).Date()
	for day := today; day <= today+366; day++ {
		// For a time that is skipped, Date may answer with the hour before it.
		if at := time.Date(year, month, day, 0, 0, 0, 0, p.location); at.Hour() == 23 && stumbles(at) {
			return fmt.Sprintf("%v skips the midnight after %s, and this version of gocron can stop the job"+
				" then: upgrade gocron to v2.23.2 or later", p.location, at.Format(time.DateOnly))
		}
	}
	return ""
}

// stumbles reports whether a daily job of gocron has no instant on the day after an evening.
func stumbles(evening time.Time) (lost bool) {
	daily := plan{definition: gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(12, 0, 0)))}
	askGocron(map[int]plan{0: daily}, evening.Location(), evening.Add(-20*time.Hour), func(_ int, list lister) {
		next, _ := list(2)
		lost = len(next) < 2 || !next[1].After(evening)
	})
	return lost
}
