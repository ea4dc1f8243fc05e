package spec

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/redlock"
)

// No crontab makes New panic, hang, or return an error that is unsafe to print.
func FuzzCrontab(f *testing.F) {
	for _, text := range []string{"* * * * *", "*/90 0-5/2 1,15 * mon", "@every 5m", "@daily",
		"TZ=\xfa", "TZ=UTC", "CRON_TZ=Europe/Berlin 0 3 * * *", "TZ=../x * * * * *", "0 0 30 2 *",
		", * * * * *", "\x1b\u202e\xff * * * *"} {
		f.Add(text, false)
		f.Add(text, true)
	}
	now := time.Date(2026, 3, 28, 12, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, text string, seconds bool) {
		began := time.Now()
		s, err := New(gocron.CronJob(text, seconds), time.UTC, now, Bounds{})
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("%q took %v", text, took)
		}
		if err == nil {
			if _, err := s.reparse(now); err != nil {
				t.Errorf("%q was accepted, but not when parsed again: %v", text, err)
			}
			return
		}
		message := err.Error()
		if !errors.Is(err, redlock.ErrInvalid) || !safetext.IsPlain(message) || len(message) > 2000 ||
			strings.Contains(message, "runtime error") {
			t.Errorf("%q: got %q", text, message)
		}
	})
}
