package spec

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

var dialectNow = time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)

func specOfCrontab(text string) (Spec, error) {
	return New(gocron.CronJob(text, true), time.UTC, dialectNow, Bounds{})
}

func TestCommonSpellingsOfCrontabsAreAccepted(t *testing.T) {
	t.Parallel()
	for text, same := range map[string]string{
		"0 3 * * 7":                        "0 3 * * 0",
		"0 3 * * 1,7":                      "0 3 * * 0,1",
		"0 3 * * 6-7":                      "0 3 * * 0,6",
		"0 3 * * SAT-SUN":                  "0 3 * * 0,6",
		"0 3 * * 5-0":                      "0 3 * * 0,5,6",
		"0 3 * * 7-2":                      "0 3 * * 0-2",
		"0 3 * * 0-7":                      "0 3 * * *",
		"0 3 * * 1-7/2":                    "0 3 * * 0,1,3,5",
		"0 3 * * 2-7/2":                    "0 3 * * 2,4,6",
		"0 3 15 * 1-7":                     "0 3 15 * 0-6",
		"0 3 * * Sunday":                   "0 3 * * 0",
		"0 0 3 * * friday-SUNDAY":          "0 3 * * 0,5,6",
		"0 3 * January-March,july SUN-SUN": "0 3 * 1-3,7 0",
		"@DAILY":                           "@daily",
		"@Every\t5m":                       "@every 5m",
		" @every 7m\n":                     "@every 7m",
		"CRON_TZ=Asia/Tokyo\t0 3 * * *":    "CRON_TZ=Asia/Tokyo 0 3 * * *",
		" TZ=Asia/Tokyo\t@Weekly\n":        "CRON_TZ=Asia/Tokyo @weekly",
	} {
		var times [2][]time.Time
		for i, text := range []string{text, same} {
			s, err := specOfCrontab(text)
			if err != nil || len(s.Warnings) > 0 {
				t.Fatalf("%q: got %v and warnings %q", text, err, s.Warnings)
			}
			times[i] = s.NextTimes(dialectNow, 20)
		}
		if len(times[0]) != 20 || !slices.EqualFunc(times[0], times[1], time.Time.Equal) {
			t.Errorf("%q: got %v, want %v", text, times[0], times[1])
		}
	}
}

// A changed description would make the nodes treat the job as having a new schedule.
func TestAmbiguousCrontabsKeepTheirDescriptionAndGetOneWarning(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 12 * * ? *":    "second 0, minute 12, hour *. AWS",
		"0 12 ? * 2 *":    "AWS",
		"0/15 * * * ? *":  "AWS",
		"0 0 3 ? * 2-6":   "Tuesday, Wednesday, Thursday, Friday and Saturday. Quartz",
		"0 3 ? * 1,2":     "Monday and Tuesday. Quartz and AWS",
		"0 3 1-7 * */7":   "Unix cron needs both",
		"0 3 */2 * MON":   "Unix cron needs both",
		"0 0 3 1-7 * MON": "Spring needs both",
		"0 0 3 * * */3":   "Sunday, Wednesday and Saturday. Spring",
		"0 0 3 ? * mon":   "",
		"0 0 3 ? * 0-4":   "",
		"0 0 3 ? * */2":   "",
		"0 0 3 1 * ?":     "",
		"0 0 3 * * 1-5":   "",
		"0  3 1,15 * MON": "",
		"0 3 * * SUN-SUN": "",
	} {
		s, err := specOfCrontab(text)
		if err != nil || s.Description() != "crontab "+text {
			t.Errorf("%q: got %q, %v", text, s.Description(), err)
		}
		if len(s.Warnings) != min(len(want), 1) || !strings.Contains(strings.Join(s.Warnings, ""), want) {
			t.Errorf("%q: got warnings %q, want %q", text, s.Warnings, want)
		}
	}
	s, _ := specOfCrontab("0 0 3 ? * 7")
	if !strings.Contains(strings.Join(s.Warnings, ""), "on Sunday.") {
		t.Errorf("7 is Saturday in Quartz: got warnings %q", s.Warnings)
	}
}

func TestAnInvalidCrontabGetsAdvice(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"0 3 L * *":          "gocron.MonthlyJob",
		"0 0 3 l-2 * ?":      "gocron.MonthlyJob",
		"0 3 15W * *":        "W is not supported: run on every weekday",
		"0 3 LW * *":         "W is not supported",
		"0 3 * * FRI#3":      "# is not supported: run on that day of every week",
		"0 3 * * 5L":         "last seven days",
		"H/15 * * * *":       `minute "H/15": hashed`,
		"0 H(0-7) * * *":     "write a fixed number",
		"0~30 * * * *":       "write a fixed number",
		"@REBOOT":            "RunNow",
		"@minutely":          "@hourly",
		"@every 1d":          "@every 24h",
		"rate(5 minutes)":    "@every",
		"cron(0 12 * * ? *)": "write only the fields",
		"0 12 ? * MON *":     "remove the year",
		"0 0 3 * * ? 2027":   "no year field",
		"0 3 * *":            "has 4 fields",
		"":                   "has 0 fields",
		"0 22-2 * * *":       "22-23,0-2",
		"0 3 * * FRI-MON":    "5-6,0-1",
		"0 24 * * *":         `hour "24": write *, or 0 to 23`,
		"0 3 * * 8":          `day of the week "8"`,
		"0 3 * * 6-7/0":      "day of the week",
		"0 3 * * THURS":      "a name such as MON",
	} {
		_, err := specOfCrontab(text)
		if !errors.Is(err, redlock.ErrInvalid) || !errors.Is(err, gocron.ErrCronJobParse) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want it to contain %q", text, err, want)
		}
	}
	_, err := New(gocron.CronJob("0 0 3 * * 7", false), time.UTC, dialectNow, Bounds{})
	if err == nil || !strings.Contains(err.Error(), "pass true") {
		t.Errorf("six fields without seconds: got %v", err)
	}
}
