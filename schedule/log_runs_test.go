package schedule

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// startLogging starts a replica with one job, and returns it with its log.
func (f *fleet) startLogging(
	name string, when gocron.JobDefinition, run func(context.Context, Tick) error, opts ...JobOption,
) (*replica, *logBuffer) {
	f.Helper()
	r, log := f.loggingReplica(name, slog.LevelInfo)
	_, err := r.Add("job", when, run, opts...)
	f.must(err)
	r.Start()
	f.Cleanup(func() { _ = r.Shutdown(canceled()) })
	return r, log
}

// sleeping returns a run that takes so long, and that returns err if its context ends first.
func sleeping(takes time.Duration, err error) func(context.Context, Tick) error {
	return func(ctx context.Context, _ Tick) error {
		select {
		case <-time.After(takes):
			return nil
		case <-ctx.Done():
			return err
		}
	}
}

func TestTheLogSaysHowShutdownHasEndedARun(t *testing.T) {
	t.Parallel()
	const interrupted = `error="the run was interrupted: context canceled"`
	for name, c := range map[string]struct {
		err      error
		attempts int
		want     string
	}{
		"an error":        {context.Canceled, 1, interrupted},
		"another attempt": {context.Canceled, 2, interrupted},
		"nil":             {nil, 1, `level=INFO msg="schedule: task returned nil after its context`},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				r, log := f.startLogging("a", halfPast(), sleeping(time.Hour, c.err),
					WithAttempts(c.attempts))
				f.sleepUntil(31 * time.Minute)
				_ = r.Shutdown(canceled())
				if len(log.lines(c.want)) != 1 {
					f.Errorf("got the log\n%s\nwant one line with %s", log, c.want)
				}
			})
		})
	}
}

// The replicas take turns, so none of them sees all skipped ticks.
func TestOnlyARunOfSeveralTicksGetsTheAdviceToCancel(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		takes   time.Duration
		overlap Overlap
		advised bool
	}{
		"slow":           {150 * time.Second, OverlapSkip, false},
		"hangs":          {time.Hour, OverlapSkip, true},
		"slow, waiting":  {150 * time.Second, OverlapWait, false},
		"hangs, waiting": {time.Hour, OverlapWait, true},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				var logs []*logBuffer
				for _, name := range names(3) {
					_, log := f.startLogging(name, everyMinute(), sleeping(c.takes, nil),
						WithOverlap(c.overlap))
					logs = append(logs, log)
				}
				f.sleepUntil(25 * time.Minute)
				var lines []string
				for _, log := range logs {
					lines = append(lines, log.lines(" skipped\"")...)
				}
				advised := slices.ContainsFunc(lines, func(line string) bool {
					return strings.Contains(line, `long_run=job advice="if a run hangs`)
				})
				if len(lines) == 0 || advised != c.advised {
					f.Errorf("got %q, want skipped ticks, with the advice: %v", lines, c.advised)
				}
			})
		})
	}
}

func TestASchedulerWarnsOfADowntimeBeforeAnEdit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		back time.Duration
		when gocron.JobDefinition
		opts []JobOption
		want int
	}{
		"a tick is missing":    {100 * time.Minute, everyHour(), nil, 1},
		"no tick is missing":   {80 * time.Minute, everyHour(), nil, 0},
		"the tick is reported": {100 * time.Minute, halfPast(), []JobOption{WithSpread(time.Minute)}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			withFleet(t, func(f *fleet) {
				old := f.deploy("old", halfPast(), 0)
				f.sleepUntil(40 * time.Minute)
				old.stop()
				f.sleepUntil(c.back)
				_, log := f.startLogging("new", c.when, sleeping(0, nil), c.opts...)
				time.Sleep(time.Hour)
				lines := log.lines("was edited")
				named := log.lines("first=2000-01-01T01:30:00.000Z last=2000-01-01T01:30:00.000Z")
				if len(lines) != c.want || len(named) != c.want {
					f.Errorf("got %q, want %d about the tick of 01:30", lines, c.want)
				}
			})
		})
	}
}
