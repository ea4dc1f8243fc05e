package schedule

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// Beirut, Santiago and Havana skip midnight when daylight saving time starts.
func TestADailyJobRunsEveryDayInZonesThatSkipMidnight(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 10, 23, 30, 0, 0, time.UTC)
	for _, name := range []string{"UTC", "Europe/Berlin", "Asia/Beirut", "America/Santiago", "America/Havana"} {
		zone, err := time.LoadLocation(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, when := range []gocron.JobDefinition{
			gocron.DailyJob(1, noon()), gocron.CronJob("0 12 * * *", false),
		} {
			p, err := newPlan(when, zone, now, jobOptions{})
			if err != nil {
				t.Fatal(err)
			}
			days := 0
			foresee([]plan{p}, zone, now, func(_ int, list lister) {
				next, _ := list(365)
				days = len(lookAt(next, now).all)
			})
			if days != 365 {
				t.Errorf("%T in %s: got runs on %d days of a year, want 365", p.shown, name, days)
			}
		}
	}
}
