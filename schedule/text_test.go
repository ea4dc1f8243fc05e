package schedule

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// What users write stays text, also where a log escapes little: names of jobs, errors and panics of
// runs.
func TestTextOfUsersStaysText(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 3)
		l := &journal{}
		const bad = "\x1b[2J\u202e\u009b\xff\nend"
		var ended events
		r := f.replica("a", 0, WithLogger(slog.New(slog.NewJSONHandler(l,
			&slog.HandlerOptions{Level: slog.LevelDebug}))), WithObserver(&Observer{Ended: ended.add}))
		broken := errors.New(bad)
		for name, run := range map[string]func(context.Context, Tick) error{
			"fine" + bad:   func(context.Context, Tick) error { return nil },
			"broken" + bad: func(context.Context, Tick) error { return broken },
			"panics" + bad: func(context.Context, Tick) error { panic(bad) },
		} {
			if _, err := r.Add(name, gocron.CronJob("*/90 * * * * *", true), run); err != nil {
				t.Fatal(err)
			}
		}
		r.Start()
		time.Sleep(time.Minute + rest)
		r.cut()
		time.Sleep(2 * time.Minute)
		r.stop()
		for _, line := range l.lines("") {
			if !safetext.IsPlain(line) {
				t.Errorf("got %q, want nothing that a terminal obeys", line)
			}
		}
		if n := len(l.lines("end")); n < 3+3+2 {
			t.Errorf("%d lines name jobs, want warnings, ends of runs, and missed ticks: %q", n,
				l.lines(""))
		}
		for _, e := range ended.all() {
			switch {
			case strings.HasPrefix(e.Tick.Job, "broken") && !errors.Is(e.Err, broken):
				t.Errorf("got %v, want the run's own error", e.Err)
			case strings.HasPrefix(e.Tick.Job, "panics") && !safetext.IsPlain(e.Err.Error()):
				t.Errorf("got %q, want nothing that a terminal obeys", e.Err)
			}
		}
	})
}
