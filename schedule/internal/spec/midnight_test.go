package spec

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule/internal/gocronx"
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
			p, err := New(when, zone, now, Bounds{})
			if err != nil {
				t.Fatal(err)
			}
			days := len(gocronx.Split(p.NextTimes(now, 365), now).All)
			if days != 365 {
				t.Errorf("%T in %s: got runs on %d days of a year, want 365", p.Schedule, name, days)
			}
		}
	}
}
