package spec

import (
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/testzone"
)

// wantWarning checks that a warning contains want, or that there is none if want is empty.
func wantWarning(t *testing.T, text, want string) {
	t.Helper()
	s, err := specOfCrontab(text)
	got := strings.Join(s.Warnings, "\n")
	if err != nil || (got == "") != (want == "") || !strings.Contains(got, want) {
		t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
	}
}

func TestAWarningConsidersTheOtherFields(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 */5 * * MON":                      "",
		"0 */5 1,15 * *":                     "",
		"0 */5 * * SAT,SUN":                  "one gap is 4",
		"0 */5 1,L * *":                      "one gap is 4",
		"0 9 */2 6 *":                        "",
		"0 9 */2 1,12 *":                     "does not run every 2 days",
		"0 9 */3 6,7 *":                      "",
		"0 9 */3 7,8 *":                      "does not run every 3 days",
		"0 9 */2 2,3 *":                      "does not run every 2 days",
		"0 9 * * FRI#5,MON":                  "has a day with #5, which most months lack",
		"0 9 1 * FRI#5":                      "has a day with #5, which most months lack",
		"0 9 1-31 * 0-6":                     "",
		"0 9 1-31/2 * MON":                   "not only on those that match both",
		"0 9 2/2 * MON":                      "not only on those that match both",
		"0 0 9 ? * MON#1,3":                  `write "MON#1,MON#3"`,
		"0 9 * * MON#1,3,FRI#2,4":            `write "MON#1,MON#3,FRI#2,FRI#4"`,
		"0 9 * * MON#1,MON#3,5":              `write "MON#1,MON#3,MON#5"`,
		"TZ=Europe/Berlin 0,30 0-6 * * *":    "",
		"TZ=Europe/Berlin 0,30 2,9-17 * * *": "runs twice",
	} {
		wantWarning(t, text, want)
	}
}

func TestAnIntervalIsAdvisedOnlyIfItCanReplaceTheCrontab(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]bool{
		"0 9 */2 * *":      true,
		"30 */5 * * ?":     true,
		"0 9 */2 6-8 *":    false, // it would run all year
		"0 9,17 */2 * *":   false, // it would run half as often
		"*/10 */5 * * *":   false,
		"0,30 */7 * * * *": false,
		"0/7 * * * ? *":    false, // AWS means minutes
	} {
		s, err := specOfCrontab(text)
		got := strings.Join(s.Warnings, "\n")
		if err != nil || got == "" || strings.Contains(got, "@every") != want {
			t.Errorf("%q: got %q, %v, want a warning; with @every: %v", text, got, err, want)
		}
	}
}

func TestTheAutumnWarningFollowsStartAndStop(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		now    time.Time
		bounds Bounds
		want   int
	}{
		"stops in summer":     {dialectNow, Bounds{StopAt: dialectNow.AddDate(0, 1, 0)}, 0},
		"stops in winter":     {dialectNow, Bounds{StopAt: dialectNow.AddDate(0, 6, 0)}, 1},
		"starts in two years": {dialectNow, Bounds{StartAt: dialectNow.AddDate(2, 0, 0)}, 1},
		"never starts":        {dialectNow, Bounds{StartAt: dialectNow.AddDate(8000, 0, 0)}, 0},
		"late in a leap year": {time.Date(2040, 11, 15, 0, 0, 0, 0, time.UTC), Bounds{}, 1},
	} {
		s, err := New(gocron.CronJob("0,30 2 * * *", false), testzone.Berlin, c.now, c.bounds)
		if err != nil || len(s.Warnings) != c.want {
			t.Errorf("%s: got %q, %v, want %d warnings", name, s.Warnings, err, c.want)
		}
	}
}
