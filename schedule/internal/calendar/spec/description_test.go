package spec

import (
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

func TestDescription(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 24, 12, 0, 0, 0, time.UTC)
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	cron := func(text string) gocron.JobDefinition { return gocron.CronJob(text, len(text) > 0) }
	three := gocron.NewAtTimes(gocron.NewAtTime(15, 4, 5), gocron.NewAtTime(3, 0, 0))
	days := gocron.NewWeekdays(time.Friday, time.Monday)
	for _, c := range []struct {
		when     gocron.JobDefinition
		location *time.Location
		want     string
		bounds   Bounds
	}{
		{when: cron("0 3 * * *"), want: "every day at 03:00"},
		{when: cron("0 3 * * *"), location: berlin, want: "every day at 03:00, Europe/Berlin"},
		{when: cron("TZ=Europe/Berlin 5 3 * * *"), want: "every day at 03:05, Europe/Berlin"},
		{when: cron("0 5 3 * * *"), want: "every day at 03:05"},
		{when: cron("30 5 3 * * *"), want: "crontab 30 5 3 * * *"},
		{when: cron("* * * * *"), want: "every minute"},
		{when: cron("*/5 * * * *"), want: "every 5 minutes"},
		{when: cron("*/7 * * * *"), want: "crontab */7 * * * *"},
		{when: cron("* * * * * *"), want: "every second"},
		{when: cron("*/10 * * * * *"), want: "every 10 seconds"},
		{when: cron("0 * * * *"), want: "every hour"},
		{when: cron("7 * * * *"), want: "crontab 7 * * * *"},
		{when: cron("0 3 * * 1"), want: "every week on Monday at 03:00"},
		{when: cron("0 3 1 * 1"), want: "crontab 0 3 1 * 1"},
		{when: cron("0 3 * * 1-5"), want: "crontab 0 3 * * 1-5"},
		{when: cron("@daily"), want: "crontab @daily"},
		{when: cron("@every 90m"), want: "every 90 minutes"},
		{when: gocron.DurationJob(time.Hour), location: berlin, want: "every hour"},
		{when: gocron.DurationJob(1500 * time.Millisecond), want: "every 1.5s"},
		{when: gocron.DailyJob(1, three), want: "every day at 03:00 and 15:04:05"},
		{when: gocron.DailyJob(2, three), bounds: Bounds{StartAt: now},
			want: "every 2 days at 03:00 and 15:04:05, from 2026-12-24T12:00:00Z"},
		{when: gocron.WeeklyJob(1, days, three), bounds: Bounds{StopAt: now.AddDate(1, 0, 0)},
			want: "every week on Monday and Friday at 03:00 and 15:04:05, until 2027-12-24T12:00:00Z"},
		{when: gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(1, 15, -1, -3), three),
			want: "every month on day 1, day 15, day 3 from the end and the last day at 03:00 and 15:04:05"},
		{when: gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(now.Add(time.Hour))),
			want: "once, at 2026-12-24T13:00:00Z"},
		{when: gocron.OneTimeJob(gocron.OneTimeJobStartDateTimes(
			now.Add(2*time.Hour), now.Add(time.Hour))),
			want: "2 times, from 2026-12-24T13:00:00Z to 2026-12-24T14:00:00Z"},
	} {
		location := c.location
		if location == nil {
			location = time.UTC
		}
		s, err := New(c.when, location, now, c.bounds)
		if err != nil {
			t.Errorf("%s: %v", c.want, err)
			continue
		}
		if got := s.Description(); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
