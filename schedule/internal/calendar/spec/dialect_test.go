package spec

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
)

// dialectNow is years ago, because warnings and next times look ahead in real zones.
var dialectNow = time.Date(2020, 6, 1, 0, 0, 0, 0, time.UTC)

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
		"0 3 * * 1-7":                      "0 3 * * 0-6",
		"0 3 * * Sunday":                   "0 3 * * 0",
		"0 0 3 * * friday-SUNDAY":          "0 3 * * 0,5,6",
		"0 3 * January-March,july SUN-SUN": "0 3 * 1-3,7 0",
		"@DAILY":                           "@daily",
		"@Every\t5m":                       "@every 5m",
		" @every 7m\n":                     "@every 7m",
		"CRON_TZ=Asia/Tokyo\t0 3 * * *":    "CRON_TZ=Asia/Tokyo 0 3 * * *",
		" TZ=Asia/Tokyo\t@Weekly\n":        "CRON_TZ=Asia/Tokyo @weekly",
	} {
		wantSameTimes(t, text, same)
	}
}

// wantSameTimes checks that two crontabs have the same times, and no warnings.
func wantSameTimes(t *testing.T, text, same string) {
	t.Helper()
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

func TestFixedTimesThatRepeatInAutumnGetAWarning(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"TZ=Europe/Berlin 0,30 2 * * *":       "runs twice at 02:00",
		"TZ=America/New_York 15,45 1 * * SUN": "runs twice at 01:15",
		"TZ=Australia/Sydney 0,30 2 * * *":    "April",
		"TZ=America/New_York 0,30 2 * * *":    "",
		"TZ=Europe/Berlin 0,30 2 * * MON":     "",
		"TZ=Europe/Berlin 0,30 * * * *":       "",
		"TZ=Europe/Berlin */5 0-6 * * *":      "",
		"TZ=Europe/Berlin 30 2 * * *":         "",
		"TZ=Asia/Tokyo 0,30 2 * * *":          "",
	} {
		s, err := specOfCrontab(text)
		got := strings.Join(s.Warnings, "")
		if err != nil || (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%q: got %q, %v, want %q", text, got, err, want)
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
		"0  3  1,15 * 1":  "",
		"0 9, 17 * * *":   `write "0 9,17 * * *". It is read as second 0, minute 9, hour 17,`,
		"0 9 1 ,15 * *":   `write "0 9 1,15 * *"`,
		"0 9, * * *":      "empty item",
		"0 0 9 * * 1,,5":  "empty item",
		"0 *-5 * * *":     "range from *",
		"0 15  * * MON":   "or remove the space. It is read as minute 0, hour 15",
		" 0 3 1 * *":      "extra space",
		"0 3 * * SUN-SUN": "",
		"0 0 3 ? * 6L":    "on Saturday. Quartz",
		"0 0 3 ? * 3#2":   "on Wednesday. Quartz",
		"0 0 3 ? * TUE#2": "",
		"0 9 31 * *":      "skips day 31 in February, April, June, September and November",
		"0 9 31W 3,6 *":   "skips day 31 in June.",
		"0 9 15,30 * *":   "skips day 30 in February.",
		"0 9 29 * *":      "except in leap years",
		"0 9 31 12 *":     "",
		"0 9 28-31 * *":   "",
		"0 9 * * FRI#5":   "most months lack",
		"0 9 8-14 * TUE":  "TUE#2",
		"0 9 1 * MON":     "TUE#2",
		"0 9 13 * FRI":    "not only on those that match both",
		"0 9 L * MON-FRI": "LW",
		"* 9 * * *":       "each minute",
		"* */2 * * *":     "each minute",
		"* 0 9 * * *":     "each second",
		"0-59 9 * * *":    "",
		"* 12-17 * * *":   "",
		"0 9 */14 * *":    "day 1, 15 and 29",
		"0 9 * * MON/2":   "every Monday, Wednesday and Friday",
		"0 9 * * */2":     "skips no week",
		"0 9 * * MON#1,3": `write "MON#1,MON#3"`,
		"0 9 * * 1,3#2":   `write "1#2,3#2"`,
		"0 9 * * 1,FRIL":  `write "1L,FRIL"`,
		"0 9 1,15W * *":   `write "1W,15W"`,
		"0 9 * * 1#1,WED": "",
		"0 9 * * 1#1,3#1": "",
		"0 9 15,LW * *":   "",
		"0 9 1 * MON-FRI": "1W",
		"0 9 1,15 * 1-5":  "1W",
		"0 9 15 * 0-6":    "not only on those that match both",
		"*/45 * * * *":    "one gap is 15. For equal gaps, write @every 45m",
		"0 */5 * * *":     "one gap is 4. For equal gaps, write @every 5h",
		"0/7 * * * * *":   "@every 7s",
		"*/45 9-17 * * *": "a step that divides 60",
		"0 9 1 */5 *":     "a step that divides 12",
		"0 9 */2 * *":     "does not run every 2 days",
		"*/45 9 * * *":    "",
		"0 9-17/5 * * *":  "",
		"5/15 */6 * * *":  "",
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
		"0 3 L-31 * *":       "L-1 to L-30",
		"0 3 1-5W * *":       "without a range",
		"0 3 32W * *":        "1W to 31W",
		"0 3 L,32 * *":       "1 to 31",
		"0 3 TUE#2 * *":      "belongs in the last field",
		"0 3 * * FRI#6":      "#1 to #5",
		"0 3 * * 1-5#1":      "write one day",
		"0 3 * * 8L":         "such as FRIL",
		"0 3 * * L":          "SAT or SUN",
		"TZ=“UTC” 0 3 * * *": `write "UTC"`,
		"H/15 * * * *":       `minute "H/15": hashed`,
		"0 H(0-7) * * *":     "write a fixed number",
		"0~30 * * * *":       "write a fixed number",
		"@REBOOT":            "RunNow",
		"monthly":            `write "@monthly"`,
		"Daily":              `write "@daily"`,
		"every 5m":           `write "@every 5m"`,
		"@minutely":          "@hourly",
		"@every 1d":          "@every 24h",
		"rate(5 minutes)":    "@every",
		"cron(0 12 * * ? *)": "write only the fields",
		"0 12 ? * MON *":     "remove the year",
		"0 0 3 * * ? 2027":   "no year field",
		"0 3 * *":            "has 4 fields",
		"":                   "has 0 fields",
		"0 ${HOUR} * * *":    "not filled in",
		"0 <no value> * * *": "not filled in",
		"0 9- * * *":         "with all its values",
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
	for text, end := range map[string]string{
		"0 0 3 * * 7": "pass true to gocron.CronJob",
		"banana":      "day of the week", "0 0 3 * * ? 2027": "day of the week",
	} {
		_, err := New(gocron.CronJob(text, false), time.UTC, dialectNow, Bounds{})
		if err == nil || !strings.HasSuffix(err.Error(), end) {
			t.Errorf("%q without seconds: got %v, want it to end with %q", text, err, end)
		}
	}
}

// The crontab or field that an error advises is accepted, and has the times that the author meant.
func TestAdviceForACrontabWorks(t *testing.T) {
	t.Parallel()
	advice := regexp.MustCompile(`(?:("[^"]*"): a range cannot wrap around)?: write (".*")$`)
	for text, meant := range map[string]string{
		"0 22-2 * * *":                 "0 0,1,2,22,23 * * *",
		"0 22-6/2 * * *":               "0 0,2,4,6,22 * * *",
		"0 12,23-6/2 * * *":            "0 1,3,5,12,23 * * *",
		"0 3 * * FRI-MON":              "0 3 * * 0,1,5,6",
		"0 3 1 NOV-MAR/2 *":            "0 3 1 1,3,11 *",
		"0 9, 17 * * *":                "0 9,17 * * *",
		"0 9 - 11 * * MON, FRI":        "0 9,10,11 * * 1,5",
		"* /20 * * * *":                "0,20,40 * * * *",
		"0 3 * * * # at night, daily":  "0 3 * * *",
		"0 9 * * MON–FRI":              "0 9 * * 1-5",
		"« 0 9 L−1 ∗ ∗ »":              "0 9 L-1 * *",
		"０ ９，１７ ＊ * *":                 "0 9,17 * * *",
		"\ufeff0\u00a09 * * *\u200b":   "0 9 * * *",
		"0 9 * * TUE #2":               "0 9 * * 2#2",
		"@daily # backup":              "0 0 * * *",
		"0 3 * * * /usr/bin/backup -v": "0 3 * * *",
		`"TZ=Asia/Tokyo 0 9 * * *"`:    "0 0 * * *",
	} {
		_, err := New(gocron.CronJob(text, false), time.UTC, dialectNow, Bounds{})
		found := advice.FindStringSubmatch(fmt.Sprint(err))
		if found == nil {
			t.Errorf("%q: got %v, want advice", text, err)
			continue
		}
		advised, _ := strconv.Unquote(found[2])
		if field, err := strconv.Unquote(found[1]); err == nil {
			advised = strings.Replace(text, field, advised, 1)
		}
		wantSameTimes(t, advised, meant)
	}
}

func TestCrontabWithoutADayOrAZone(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"0 3 31 2 *", "0 3 30 FEBRUARY *", "0 3 31 4,6 ?",
		"0 3 30W 2 *", "0 3 L-29 2 *"} {
		if _, err := specOfCrontab(text); !errors.Is(err, redlock.ErrInvalid) ||
			!errors.Is(err, gocron.ErrCronJobInvalid) || !strings.Contains(err.Error(), "no such day") {
			t.Errorf("%q: got %v", text, err)
		}
	}
	if s, err := specOfCrontab("CRON_TZ= 0 3 29 2 *"); err != nil || len(s.Warnings) != 1 ||
		!strings.Contains(s.Warnings[0], "read in UTC") {
		t.Errorf("an empty zone: got %v and warnings %q", err, s.Warnings)
	}
}

func TestIntervalWarnsOfAStartBetweenItsTicks(t *testing.T) {
	t.Parallel()
	next := dialectNow.Add(time.Hour)
	for _, when := range []gocron.JobDefinition{gocron.DurationJob(time.Hour),
		gocron.CronJob("@every 1h", false)} {
		for start, warnings := range map[time.Time]int{{}: 0, next: 0, next.Add(-43 * time.Minute): 1} {
			s, err := New(when, time.UTC, dialectNow, Bounds{StartAt: start})
			if err != nil || len(s.Warnings) != warnings || !s.NextTimes(dialectNow, 1)[0].Equal(next) {
				t.Errorf("from %v: got %v, %v and warnings %q", start, s.NextTimes(dialectNow, 1), err,
					s.Warnings)
			}
		}
	}
}
