package status_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// A sharedText is a log that a test may read at any time.
type sharedText struct {
	mu   sync.Mutex
	text string
}

func (s *sharedText) Write(line []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.text += string(line)
	return len(line), nil
}

func (s *sharedText) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.text
}

// The source has twelve rows that are due at 00:02. Its fault lasts from 00:01 to 00:04.
func TestAnswersOfTheSourceThatAreProbablyWrongAreShown(t *testing.T) {
	t.Parallel()
	type call struct {
		*schedule.Job
		isLookup bool
		now      string
	}
	midnight := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		omits        func(call) bool // it may also change the row
		text, metric string          // empty: no warning
	}{
		"lookups find nothing": {func(c call) bool { return c.isLookup },
			"by name contradict", "contradicted_rows 12"},
		"lookups find other times": {func(c call) bool {
			if c.isLookup {
				c.When = gocron.CronJob(nightly, false)
			}
			return false
		}, "by name contradict", "contradicted_rows 12"},
		"rows are disabled around their tick": {omits: func(c call) bool { return c.now == "02:00" }},
		"the list turns empty":                {func(call) bool { return true }, "have vanished", "vanished_rows 12"},
		"one row is left": {func(c call) bool { return c.Name != "row-0" },
			"have vanished", "vanished_rows 11"},
		"half of the rows are deleted": {omits: func(c call) bool { return c.Name > "row-3" }},
		"finished reminders are deleted": {omits: func(c call) bool {
			c.When = gocron.OneTimeJob(gocron.OneTimeJobStartDateTime(midnight.Add(2 * time.Minute)))
			return c.now > "02:10"
		}},
		"Since is hours ahead": {func(c call) bool { c.Since = midnight.Add(2 * time.Hour); return false },
			"Since is in the future", "future_rows 12"},
	} {
		source := func(_ context.Context, names ...string) (rows []schedule.Job, _ error) {
			now := time.Now().UTC().Format("04:05")
			for i := range 12 {
				j := row(fmt.Sprint("row-", i), "2 * * * *", takes(0, nil))
				if now < "01" || now > "04" || !c.omits(call{&j, len(names) > 0, now}) {
					rows = append(rows, j)
				}
			}
			return rows, nil
		}
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(f *fixture) {
				var log sharedText
				a := f.replica("web-1", schedule.WithSource(source, 25*time.Second),
					schedule.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
				page, metrics := status.Page(a.Scheduler), status.Metrics(a.Scheduler)
				a.Start()
				f.until("00:03:50")
				if c.text != "" {
					get(f, page, "/").says(c.text).lacks("on time")
					get(f, metrics, "/").has("\nquorumlock_source_" + c.metric + "\n")
					f.until("00:04:30")
					get(f, page, "/").lacks(c.text)
				}
				get(f, metrics, "/").has("contradicted_rows 0", "vanished_rows 0", "future_rows 0")
				if got := log.String(); !strings.Contains(got, c.text) ||
					(c.text == "" && strings.Contains(got, "the source")) {
					f.Errorf("got the log %q, want %q", got, c.text)
				}
			})
		})
	}
}
