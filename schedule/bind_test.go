package schedule

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/spec"
)

// There is one node, and it restarts each night, half an hour before the jobs are due.
func TestABoundLockerNamesTheJobsThatARestartCostsARun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t, 1)
		log := new(written)
		c, err := f.nodes.Client(redlock.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		const day, count = 24 * time.Hour, 3
		time.Sleep(time.Until(spec.GridFloor(f.began, day).Add(61 * time.Minute)))
		p := f.plainOf(c, "a")
		p.job("counted", gocron.DurationJob(day), day, 0)
		p.job("daily", gocron.DailyJob(1, gocron.NewAtTimes(gocron.NewAtTime(1, 0, 0))), day, 0)
		p.job("often", gocron.DurationJob(10*time.Minute), 10*time.Minute, 0) // notices the restarts
		p.bind()
		lines := log.lines("interval jobs miss a run")
		if len(lines) != 1 || !strings.Contains(lines[0], "level=WARN") ||
			!strings.Contains(lines[0], `names="[counted every 24h0m0s]"`) {
			t.Errorf("got %q, want a warning that names only the counted one", lines)
		}
		p.Start()
		p.job("later", gocron.CronJob("@every 2h", false), 2*time.Hour, 0)
		for range count {
			time.Sleep(day - 30*time.Minute)
			f.nodes.Nodes()[0].Stop()
			f.nodes.Nodes()[0].Start()
			time.Sleep(30 * time.Minute)
		}
		time.Sleep(rest)
		p.stop()
		counted, daily := len(f.record.Runs("counted")), len(f.record.Runs("daily"))
		if counted != 0 || daily != count {
			t.Errorf("the counted job ran %d times and the daily one %d times, want 0 and %d",
				counted, daily, count)
		}
		lines = log.lines("interval jobs miss a run")
		if len(lines) != 2 || !strings.Contains(lines[1], `names="[later every 2h0m0s]"`) {
			t.Errorf("got %q, want one more warning, of the job that was added later", lines)
		}
	})
}
