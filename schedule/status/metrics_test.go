package status_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

// midnight is the start of the fixture's first day, in Unix time.
const midnight = 946684800

func sample(metric, job string, value int) string {
	return fmt.Sprintf("\nquorumlock_job_%s{quorumlock_job_name=%q} %d\n", metric, job, value)
}

// failsBetween returns a task that takes two seconds, and fails from minute first to minute last.
func failsBetween(first, last int) task {
	return func(_ context.Context, t schedule.Tick) error {
		time.Sleep(2 * time.Second)
		if m := t.At.Minute(); !t.Manual && first <= m && m <= last {
			return errors.New("broken")
		}
		return nil
	}
}

func TestConsecutiveFailuresOutlastAnOutageAndEndWithASuccess(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, failsBetween(2, 6))
		a.Start()
		metrics := status.Metrics(a.Scheduler)
		get(f, metrics, "/").has(sample("failures", "sync", 0)).lacks("success_time_seconds{")
		f.until("00:03:10")
		want := []string{sample("failures", "sync", 2), sample("last_duration_seconds", "sync", 2),
			sample("last_success_time_seconds", "sync", midnight+62),
			sample("next_time_seconds", "sync", midnight+4*60),
			fmt.Sprintln("quorumlock_history_read_time_seconds", midnight+190)}
		get(f, metrics, "/").has(want...).has(`quorumlock_node_votes{server_address="node-1:6379"} 1`)
		f.freeze(3)
		f.until("00:03:20")
		get(f, metrics, "/").has(want...).has(`quorumlock_node_votes{server_address="node-1:6379"} 0`)
		f.until("00:04:45") // one tick is missed
		f.freeze(0)
		f.until("00:06:50")
		get(f, metrics, "/").has(sample("failures", "sync", 5))
		get(f, status.Page(a.Scheduler), "/").says("for 5 ticks in a row, since 00:02")
		get(f, status.Page(a.Scheduler), "/?job=sync").
			says("00:04 Missed No replica ran the tick. Redis was unavailable at node-")
		f.until("00:07:10")
		get(f, metrics, "/").has(sample("failures", "sync", 0)).lacks("failure_time_seconds{")
	})
}

func TestTheLastSuccessOutlastsTheHistoryAndCanBeAManualRun(t *testing.T) {
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		a.add("sync", minutely, failsBetween(2, 59), schedule.WithHistory(8))
		a.Start()
		metrics := status.Metrics(a.Scheduler)
		page := status.Page(a.Scheduler, onlyRuns())
		for _, at := range []string{"00:01:10", "00:40:10"} {
			f.until(at)
			get(f, metrics, "/").has(sample("last_success_time_seconds", "sync", midnight+62))
		}
		get(f, page, "/").says("for at least", "in a row")
		send(f, page, "POST", "/?job=sync", "do=run").is(303)
		f.until("00:40:20")
		get(f, metrics, "/").has(sample("failures", "sync", 0),
			strings.TrimSpace(sample("last_success_time_seconds", "sync", midnight+40*60+12)))
		get(f, page, "/").says("The job is on time",
			"Succeeded at 00:40:10.001 manual run on web-1, took 2 s")
	})
}

func TestMetricsOfOddNamesAreValidAndAllAreExplained(t *testing.T) {
	var text string
	inBubble(t, func(f *fixture) {
		a := f.replica("web-1")
		for _, name := range oddNames {
			a.add(name, minutely, takes(0, nil))
		}
		a.Start()
		f.until("00:01:10")
		text = get(f, status.Metrics(a.Scheduler), "/").lacks("\xff", "\x1b").has(
			sample("failures", markup, 0), sample("failures", "two\nlines", 0),
			sample("failures", `back\slash`, 0), sample("failures", `"\xff"`, 0)).Body.String()
	})
	for _, name := range regexp.MustCompile(`# TYPE (\w+)`).FindAllStringSubmatch(text, -1) {
		if !regexp.MustCompile(`(?m)^# HELP ` + name[1] + ` \S.*\.$`).MatchString(text) {
			t.Errorf("%s has no sentence as its HELP text", name[1])
		}
	}
	if promtool, err := exec.LookPath("promtool"); err == nil {
		check := exec.CommandContext(t.Context(), promtool, "check", "metrics")
		check.Stdin = strings.NewReader(text)
		if out, err := check.CombinedOutput(); err != nil {
			t.Errorf("promtool: %v: %s", err, out)
		}
	}
}
