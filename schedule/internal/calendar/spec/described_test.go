package spec

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A schedule with a tick every quarter of an hour shares exactly the ticks of each of these.
func TestDescriptionGivesBackItsTicks(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 1, 28, 0, 1, 0, 0, time.UTC)
	end := now.AddDate(0, 0, 6)
	kathmandu, _ := time.LoadLocation("Asia/Kathmandu")
	at := gocron.NewAtTimes(gocron.NewAtTime(9, 0, 0), gocron.NewAtTime(9, 0, 30),
		gocron.NewAtTime(17, 45, 0))
	present, _ := New(gocron.DurationJob(15*time.Minute), time.UTC, now, Bounds{})
	for _, when := range []gocron.JobDefinition{
		gocron.CronJob("0 9,10 * * 1-5 ", false), gocron.CronJob("0 9 * * 1", false),
		gocron.CronJob("0 * * * *", false), gocron.CronJob("*/30 * * * *", false),
		gocron.CronJob("CRON_TZ=Asia/Tokyo @daily", false), gocron.DurationJob(15 * time.Minute),
		gocron.DurationJob(7 * time.Hour), gocron.DailyJob(2, at),
		gocron.WeeklyJob(1, gocron.NewWeekdays(0, 1, 5), at),
		gocron.MonthlyJob(1, gocron.NewDaysOfTheMonth(2, -1, -3), at),
	} {
		for zone, bounds := range map[*time.Location]Bounds{time.UTC: {StartAt: now.Add(time.Hour)},
			kathmandu: {StartAt: now, StopAt: end.Add(-time.Hour), Offset: 83 * time.Second}} {
			old, err := New(when, zone, now, bounds)
			if err != nil {
				t.Fatal(err)
			}
			other, ticks := present.Other(old.Description()), old.PastTimes(now, end).All()
			for _, tick := range present.NextTimes(now, 6*96) {
				want := slices.ContainsFunc(ticks, tick.Add(bounds.Offset).Equal)
				if other.Shares(tick) != want {
					t.Errorf("%q shares %v: got %t, want %t", old.Description(), tick, !want, want)
					break
				}
			}
		}
	}
	for _, text := range []string{"", "\xff\n", "every month at 00:00", "every 0 days at 00:00",
		"every day at 00:00, Mars", "crontab 0 0... (checksum 0)", "every -1s", "crontab TZ="} {
		if present.Other(text).Shares(now.Add(-time.Minute)) {
			t.Errorf("%q: got a shared tick, want none", text)
		}
	}
}

func TestEditWithinAZoneSharesTicksWhateverTheZoneIsCalled(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", "EET", "+02:00", "Athens, Bucharest"} {
		for _, text := range []string{"0 9 * * 1", "0 9 * * 1-5\r\n"} {
			zone := time.FixedZone(name, 2*3600)
			old, _ := New(gocron.CronJob(text, false), zone, dialectNow, Bounds{})
			present, _ := New(gocron.CronJob("0 9 * * *", false), zone, dialectNow, Bounds{})
			if at := old.NextTimes(dialectNow, 1)[0]; !present.Other(old.Description()).Shares(at) {
				t.Errorf("%q does not share %v", old.Description(), at)
			}
		}
	}
}

func TestOnlyTimesOfDayHaveADescribedZone(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ description, want string }{
		{"every day at 03:00", "UTC"},
		{"every week on Monday, Friday and Sunday at 03:00, plus 1m0s", "UTC"},
		{"crontab 0 3 1 * *", "UTC"},
		{"every day at 03:00, Europe/Berlin, until 2026-01-02T03:00:00Z", "Europe/Berlin"},
		{"every hour, Asia/Kathmandu", "Asia/Kathmandu"},
		{"every hour", ""},
		{"once, at 2026-01-02T03:00:00Z", ""},
		{"every day at 03:00, No/Where", ""},
		{"every day at 03:00, local time (+01:00 in January)", ""},
		{Shorten("crontab " + strings.Repeat("1,", MaxStoredLen) + "2 3 * * *, Europe/Berlin"), ""},
	} {
		got := ""
		if zone := DescribedZone(c.description); zone != nil {
			got = zone.String()
		}
		if got != c.want {
			t.Errorf("%q: got the zone %q, want %q", c.description, got, c.want)
		}
	}
}

func TestAJobWithoutStoredZonesHasTheZoneOfItsDescription(t *testing.T) {
	t.Parallel()
	for description, want := range map[string]string{
		"every day at 03:00, 04:00 and 05:00, until 2030-01-01T00:00:00Z": "UTC",
		"every week on Monday, Friday and Sunday at 03:00, Asia/Tokyo":    "Asia/Tokyo",
		"every day at 03:00, local time (+05:30 in January)":              "+05:30",
	} {
		if got := StoredZones(description, ""); len(got) != 1 || got[0].String() != want {
			t.Errorf("%q: got the zones %v, want %s", description, got, want)
		}
	}
}

func TestACertainScheduleGuessesNoTime(t *testing.T) {
	t.Parallel()
	const local = "every day at 03:00, local time (+00:00 in January)"
	after := time.Date(2000, 4, 2, 0, 0, 0, 0, time.UTC) // New York's clocks skip 02:30 on that day
	for _, c := range []struct{ description, zones, want string }{
		{"every day at 02:30, America/New_York", "", "2000-04-03 06:30:00"},
		{local, "Local,UTC,0,UTC,0", "2000-04-02 03:00:00"},
		{"crontab 0 3 2 * *, local time (+09:00 in January)", "Local,JST,32400,JST,32400",
			"2000-05-01 18:00:00"},
		{local, "Local,GMT,0,BST,3600", "0001-01-01 00:00:00"},
		{local, "", "0001-01-01 00:00:00"},
	} {
		got := NextCertain(c.description, c.zones, after).Format(time.DateTime)
		if got != c.want {
			t.Errorf("%q in %q: got %s, want %s", c.description, c.zones, got, c.want)
		}
	}
}
