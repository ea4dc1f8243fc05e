package ticktime

import (
	"bytes"
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func zoneNamed(t *testing.T, name string) *time.Location {
	t.Helper()
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// meanings returns the moments that a text can mean, in UTC, or else the error.
func meanings(text string, zones []*time.Location, now time.Time) string {
	q, err := Parse(text)
	if err != nil {
		return err.Error()
	}
	times, err := q.Times(zones, now)
	if err != nil {
		return err.Error()
	}
	var all []string
	for _, at := range times {
		all = append(all, at.UTC().Format(dateTime))
	}
	return strings.Join(all, " or ")
}

// logged returns a time as the text and JSON handlers of slog write it.
func logged(at time.Time) []string {
	var log bytes.Buffer
	slog.New(slog.NewTextHandler(&log, nil)).Info("", "at", at)
	slog.New(slog.NewJSONHandler(&log, nil)).Info("", "at", at)
	found := regexp.MustCompile(`(?s) (at=\S+).*("at":"[^"]+")`).FindStringSubmatch(log.String())
	return append(found[1:], strings.ReplaceAll(found[2], `"`, "")) // a shell removes the quotes
}

func TestEveryWrittenTimeHasOneMeaning(t *testing.T) {
	t.Parallel()
	for _, zone := range []*time.Location{time.UTC, zoneNamed(t, "Europe/Berlin"),
		zoneNamed(t, "America/Santiago"), zoneNamed(t, "Asia/Kathmandu"), zoneNamed(t, "Asia/Shanghai"),
		time.FixedZone("", -3*3600), time.FixedZone("UTC+1", 3600), time.FixedZone("EST", 7200)} {
		zones := DecodeZones(EncodeZones(zone))
		now := time.Date(2026, 10, 25, 22, 30, 0, 0, time.UTC).In(zone) // Berlin has repeated an hour
		for _, hours := range []time.Duration{-9000, -2000, -30, -22, -21, 0, 1, 20} {
			for _, extra := range []time.Duration{0, time.Second, 500 * time.Millisecond, 1234567890} {
				at := now.Add(hours*time.Hour + extra)
				texts := append(logged(at), Short(at, now), "at "+Short(at, now)+".", UTC(at)+":",
					"due "+Short(at, now), WithZone(at), at.String(), at.UTC().String())
				for _, text := range texts {
					if got, want := meanings(text, zones, now), at.UTC().Format(dateTime); got != want {
						t.Errorf("%q in %q: got %s, want %s", text, zone, got, want)
					}
				}
			}
		}
	}
}

func TestTypedTimes(t *testing.T) {
	t.Parallel()
	zones := []*time.Location{zoneNamed(t, "Europe/Berlin")}
	now := time.Date(2026, 6, 1, 23, 0, 0, 0, time.UTC) // June 2 in Berlin
	for text, want := range map[string]string{
		"3:04":                           "2026-06-01 03:04:00 or 2026-06-02 01:04:00",
		"Yesterday  03:04:05 utc":        "2026-05-31 03:04:05",
		"2026-01-02T03:04":               "2026-01-02 03:04:00 or 2026-01-02 02:04:00",
		"Fri 2 Jan, 03:04 CET":           "2026-01-02 02:04:00",
		"(2026-01-02 09:04 Asia/Tokyo)":  "2026-01-02 00:04:00",
		"2026-10-25 02:30 Europe/Berlin": "2026-10-25 00:30:00 or 2026-10-25 01:30:00",
		"2026-03-29 02:30 Europe/Berlin": "the clocks in Europe/Berlin skip that time",
		"(03:04:05 in Europe/Berlin)":    "2026-06-02 01:04:05",
		"yesterday:03:04":                "it needs a form",
		"3:04 pm":                        `"pm" is not the job's time zone`,
		"3:04 Local":                     `"Local" is not the job's time zone`,
		"3:045":                          `"5" is not the job's time zone`,
		"24:00":                          "it needs a form",
		"2026-02-30 03:00":               "it needs a form",
		"113:00":                         "it needs a form",
		"":                               "it needs a form",
	} {
		got := meanings(text, zones, now)
		if got != want && (want[0] == '2' || !strings.HasPrefix(got, want)) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestStoredZones(t *testing.T) {
	t.Parallel()
	berlin := zoneNamed(t, "Europe/Berlin")
	if got := EncodeZones(time.UTC, berlin, berlin); got != "Europe/Berlin,CET,3600,CEST,7200" {
		t.Errorf("the stored form has changed: got %q", got)
	}
	for _, c := range []struct {
		zones []*time.Location
		want  string
	}{
		{DecodeZones("Local,CET,3600,CEST,7200;Asia/Tokyo,JST,32400,JST,32400"), "CET CEST Asia/Tokyo"},
		{DecodeZones(";x,y;,\x1b,60,,z"), "+00:01"},
	} {
		var names []string
		for _, zone := range c.zones {
			names = append(names, zone.String())
		}
		if got := strings.Join(names, " "); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
