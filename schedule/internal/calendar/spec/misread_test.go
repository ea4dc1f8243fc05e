package spec

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/testing/testzone"
	"github.com/quorumlock/quorumlock/redlock"
)

func TestAMisreadCrontabIsRefusedWithItsRemedyAndStillHasASpec(t *testing.T) {
	t.Parallel()
	for text, remedy := range map[string]string{
		"0 12 * * ? *":            "remove the year",
		"0 12 ? * 2 *":            "write * for ?",
		"0 0 9 ? * 2-6":           "MON-FRI",
		"0 9 ? * 1":               "MON-FRI",
		"0 0 9 ? * 6L":            "as names",
		"0 0 9 ? * 7":             "as names",
		"*/90 * * * *":            "@every 90m",
		"*/90 * * * * *":          "@every 90s",
		"0 */36 * * *":            "@every 36h",
		"0 0 */45 * *":            "@every 1080h",
		"0 0 1 */18 *":            "a smaller step",
		"0 9, 17 * * *":           `"0 9,17 * * *"`,
		"0 9 * * 1 ,5":            `"0 9 * * 1,5"`,
		"5, */20 * * * *":         `"5,*/20 * * * *"`,
		"0 *-5 * * *":             "first value",
		"0 9 * * Monday#1,3":      "MON#1,MON#3",
		"TZ= 0 9 * * *":           "name the zone",
		"CRON_TZ= @daily":         "name the zone",
		"TZ=UTC */90 * * * *":     "@every 90m",
		"*/90 * * January *":      "a smaller step",
		"@EVERY 50ms":             "a longer interval",
		"0 9 1-7 * MON":           "TUE#2 is the second Tuesday",
		"0 0 9 25-31 3 Friday":    "FRIL the last Friday",
		"0 9 1-7,15-21 * 7":       "not only on those that match both",
		"0 9 28-31 * FRI":         "",
		"0 9 1-7 * MON-FRI":       "",
		"0 9 1-7 * *":             "",
		"@every 1.5s":             "",
		"*/60 */24 * * *":         "",
		"*/45 * * * *":            "",
		"0 0 9 ? * 1-5":           "",
		"0 0 9 ? * TUE":           "",
		"0 0 12 * * ?":            "",
		"0 0 9,17, * * *":         "",
		"0 9 L-1 * *":             "",
		"0 9 * * MON#1,WED":       "",
		"TZ= @every 90m":          "",
		"TZ=Asia/Tokyo 0 9 * * 7": "",
	} {
		err := CheckReading(gocron.CronJob(text, true), testzone.Berlin, dialectNow)
		if remedy == "" {
			if err != nil {
				t.Errorf("%q: got %v, want no error", text, err)
			}
			continue
		}
		if !errors.Is(err, redlock.ErrInvalid) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("%q: got %v, want ErrInvalid with %s", text, err, remedy)
		}
		wantWarning(t, text, remedy)
	}
}

func TestAnEmptyZoneIsAcceptedWhereItChangesNothing(t *testing.T) {
	t.Parallel()
	if err := CheckReading(gocron.CronJob("TZ= 0 9 * * *", false), time.UTC, dialectNow); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}
