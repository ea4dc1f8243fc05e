package ticktime

import (
	"testing"
	"time"
)

func TestParseBound(t *testing.T) {
	t.Parallel()
	now := time.Date(2026, 12, 29, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"90m":                       "12-29 10:30:00 to 12-29 10:30:00",
		"1 h 5 min":                 "12-29 10:55:00 to 12-29 10:55:00",
		"5 mins":                    "12-29 11:55:00 to 12-29 11:55:00",
		"2 days ago":                "12-27 12:00:00 to 12-27 12:00:00",
		"now":                       "12-29 12:00:00 to 12-29 12:00:00",
		"1D":                        "12-28 12:00:00 to 12-28 12:00:00",
		"1.5d":                      "12-28 00:00:00 to 12-28 00:00:00",
		"1w 1d 2h":                  "12-21 10:00:00 to 12-21 10:00:00",
		"2026-12-27":                "12-27 00:00:00 to 12-27 23:59:59",
		"Yesterday":                 "12-28 00:00:00 to 12-28 23:59:59",
		"03:00":                     "12-29 03:00:00 to 12-29 03:00:59",
		"2026-12-27T03:00:00+01:00": "12-27 02:00:00 to 12-27 02:00:00",
		"":                          "",
		"-1d":                       "",
		"1M":                        "",
		"999999999w":                "",
		"2026-13-27":                "",
	} {
		got := ""
		if first, last, err := ParseBound(text, now); err == nil {
			got = first.Format("01-02 15:04:05 to ") + last.Format("01-02 15:04:05")
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
