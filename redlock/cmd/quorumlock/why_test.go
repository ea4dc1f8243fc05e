package main

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/internal/testing/embedded"
)

func TestWhyFindsTheTickInTheJobsZoneOrNamesTheNearest(t *testing.T) {
	t.Parallel()
	nodes := embedded.ForTest(t, 1)
	addrs := nodes.Addrs()
	day := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -2)
	date := day.Format(time.DateOnly)
	const description = "every day at 12:00 and 21:00, Asia/Tokyo, from 2020-01-01T00:00:00Z"
	recordRunWith(t, nodes, "report", description, day.Add(3*time.Hour), script.OutcomeOK, "")
	recordRunWith(t, nodes, "report", description, day.Add(12*time.Hour), script.OutcomeFail,
		"disk full")

	call(t, addrs, "why", "report", date, "12:00").want(t, exitOK, "12:00:00 UTC: failed") // UTC wins
	call(t, addrs, "why", "report", date, "21:00").want(t, exitOK,
		"12:00:00 UTC ("+date+" 21:00:00 Asia/Tokyo): failed", "read in the job's zone")
	call(t, addrs, "why", "report", date+"T21:00:00Z").want(t, exitOther, "no tick")
	call(t, addrs, "why", "report", date, "03:05").want(t, exitOther,
		"nearest tick: "+date+" 03:00:00 UTC", "ran on web-2")
	call(t, addrs, "why", "report", date, "20:55").want(t, exitOther, "21:00:00 Asia/Tokyo): failed")

	line := objects(t, call(t, addrs, "why", "report", date, "21:00", "-json").out)[0]
	if line["zone"] != "Asia/Tokyo" || line["time"] != date+"T12:00:00.000Z" {
		t.Errorf("got %v", line)
	}
	line = objects(t, call(t, addrs, "why", "report", date, "03:05", "-json").out)[0]
	if near, _ := line["nearest"].(map[string]any); line["time"] != date+"T03:05:00.000Z" ||
		near["fate"] != "done" {
		t.Errorf("got %v", line)
	}
}

func TestTheZoneOfASchedule(t *testing.T) {
	t.Parallel()
	for schedule, want := range map[string]string{
		"": "UTC",
		"every day at 03:00, 04:00 and 05:00, until 2030-01-01T00:00:00Z": "UTC",
		"every week on Monday, Friday and Saturday at 03:00, Asia/Tokyo":  "Asia/Tokyo",
		"crontab 0 3 * * 1,2, America/New_York":                           "America/New_York",
		"every day at 03:00, local time (+05:30 in January)":              "+05:30",
		"every day at 03:00, Mars/Olympus":                                "UTC",
	} {
		if got := zoneOf(schedule).String(); got != want {
			t.Errorf("%q: got %s, want %s", schedule, got, want)
		}
	}
}

func TestTimeWithoutADateMeansTodayInTheZone(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 6, 1, 20, 0, 0, 0, time.UTC) // June 2 in Tokyo
	asked, err := parseTime("03:00", now)
	got := asked.in(zoneOf("every day at 03:00, Asia/Tokyo"), now).from.Format(time.DateTime)
	if err != nil || got != "2026-06-02 03:00:00" {
		t.Errorf("got %s, %v", got, err)
	}
}
