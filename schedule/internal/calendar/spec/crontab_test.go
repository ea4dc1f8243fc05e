package spec

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
)

// No crontab makes New panic, hang, or return an error that is unsafe to print. Each gets its
// times, which are gocron's if gocron can read it, or a reason that its author can understand.
func FuzzCrontab(f *testing.F) {
	for _, text := range []string{"* * * * *", "*/90 0-5/2 1,15 * mon", "@every 5m", "@daily",
		"TZ=\xfa", "TZ=UTC", "CRON_TZ=Europe/Berlin 0 3 * * *", "TZ=../x * * * * *", "0 0 30 2 *",
		", * * * * *", "\x1b\u202e\xff * * * *", "0 9 L,L-2,15W,LW,l-30w * ?", "0 9 30W 2 *",
		"0 9 ? 2 MON#5", "0 9 1 * FRIL,7l,tuesday#2,3#L", "“0 9，17 * * 1–5”", "@reboot",
		"5/7 10-50/9 3,22 */5 2-11/3 6", "59 59 23 29 2 ?"} {
		f.Add(text, false)
		f.Add(text, true)
	}
	now := time.Date(2020, 3, 28, 12, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, text string, seconds bool) {
		s, err := New(gocron.CronJob(text, seconds), time.UTC, now, Bounds{})
		if err == nil {
			if _, err := s.reparse(now); err != nil {
				t.Errorf("%q was accepted, but not when parsed again: %v", text, err)
			}
			if got := s.Sentence(); !strings.HasPrefix(got, "every ") || !safetext.IsPlain(got) {
				t.Errorf("%q: got the sentence %q", text, got)
			}
			checkTimes(t, s, now)
			return
		}
		if e, ok := errors.AsType[*Error](err); !ok ||
			(goName.MatchString(e.Reason) && !goName.MatchString(text)) {
			t.Errorf("%q: got %v, want a reason for the author", text, err)
		}
		message := err.Error()
		if !errors.Is(err, redlock.ErrInvalid) || !safetext.IsPlain(message) || len(message) > 2000 ||
			strings.Contains(message, "runtime error") {
			t.Errorf("%q: got %q", text, message)
		}
	})
}

var goName = regexp.MustCompile(`gocron|redlock|With[A-Z]|RunNow`)

// checkTimes checks that a crontab has next times, and compares those in UTC with gocron's.
func checkTimes(t *testing.T, s Spec, last time.Time) {
	t.Helper()
	tab := parseCrontab(s.Schedule.(gocron.CronJobSchedule).Crontab)
	if _, isInterval := tab.every(); isInterval {
		return
	}
	theirs := gocron.NewDefaultCron(true)
	compare := tab.zone == "" && theirs.IsValid(tab.fields, time.UTC, last) == nil
	for _, at := range s.NextTimes(last, 15) {
		if !at.After(last) || !at.Before(gocronx.Never) || (compare && !at.Equal(theirs.Next(last))) {
			t.Fatalf("%q: got %v after %v", tab, at, last)
		}
		last = at
	}
}

func TestDaysThatDependOnTheMonth(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for days, want := range map[string]string{
		"L 1,2 *":        "27-01-31 27-02-28 28-01-31 28-02-29",
		"15,l-2 * ?":     "27-01-15 27-01-29 27-02-15 27-02-26",
		"L-30 * *":       "27-01-01 27-03-01 27-05-01",
		"15W 5,6,8 *":    "27-05-14 27-06-15 27-08-16",
		"1W MAY *":       "27-05-03",
		"31W * *":        "27-01-29 27-03-31 27-05-31 27-07-30",
		"LW * *":         "27-01-29 27-02-26 27-03-31",
		"* * TUE#2":      "27-01-12 27-02-09 27-03-09",
		"* * FRIL":       "27-01-29 27-02-26 27-03-26 27-04-30",
		"* * 5L,7#1":     "27-01-03 27-01-29 27-02-07",
		"* * Friday#1,7": "27-01-01 27-01-03 27-01-10",
		"L * MON#1":      "27-01-04 27-01-31 27-02-01",
		"* 2 MON#5":      "44-02-29 72-02-29 12-02-29",
	} {
		s, err := New(gocron.CronJob("0 9 "+days, false), time.UTC, now, Bounds{})
		var got []string
		for _, at := range s.NextTimes(now, len(strings.Fields(want))) {
			got = append(got, at.Format("06-01-02"))
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%q: got %v, %v; want %s", days, got, err, want)
		}
	}
}

func TestAdviceFitsTheCrontab(t *testing.T) {
	t.Parallel()
	const inBerlin = `write "CRON_TZ=Europe/Berlin 0 9 * * *"`
	for text, want := range map[string]string{
		"cron_tz=Europe/Berlin 0 9 * * *":   inBerlin,
		"tz=Europe/Berlin 0 9 * * *":        inBerlin,
		"CRON_TZ = Europe/Berlin 0 9 * * *": inBerlin,
		"TZ= Europe/Berlin 0 9 * * *":       inBerlin,
		"0 9 * * * CRON_TZ=Europe/Berlin":   inBerlin,
		"0 9 * * * Europe/Berlin":           inBerlin,
		"@daily UTC":                        `write "CRON_TZ=UTC @daily"`,
		"0 */36 * * *":                      "write @every 36h",
		"*/120 * * * *":                     "write @every 120m",
		"*/90 * * * * *":                    "write @every 90s",
		"0 0 */45 * *":                      "write @every 1080h",
		"*/90 9-17 * * MON":                 "write a smaller step",
		"0 0 1 */18 *":                      "write a smaller step",
	} {
		_, warnings, err := normalizeCrontab(text, optionalSeconds)
		if got := fmt.Sprint(warnings, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}
