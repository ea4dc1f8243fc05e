package status_test

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/status"
)

const simulatedMinutes = 5 * 60

// An alertCase is a job and the expected behaviour of the alert rules.
type alertCase struct {
	name, crontab string
	run           task
	option        schedule.JobOption
	firesFrom     int // the minute from which an alert fires continuously; 0: no alert ever fires
}

func alertCases() []alertCase {
	skip, long := schedule.WithOverlap(schedule.OverlapSkip), schedule.WithHistory(100)
	fails := func(minutes time.Duration) task {
		return takes(minutes*time.Minute+time.Second, errTimeout)
	}
	works := func(minutes time.Duration) task { return takes(minutes*time.Minute+time.Second, nil) }
	slowsDown := func(ctx context.Context, t schedule.Tick) error {
		if t.At.Hour() == 0 && t.At.Minute() < 30 {
			return works(50)(ctx, t)
		}
		return works(80)(ctx, t)
	}
	const fiveMinutes, hourly = "*/5 * * * *", "0 * * * *"
	return []alertCase{
		{"fails at once", minutely, fails(0), skip, 6},
		{"fails once a day", "30 0 * * *", fails(0), skip, 33},
		{"fails after 15 min", minutely, fails(15), skip, 52},
		{"fails after 50 min", fiveMinutes, fails(50), skip, 115},
		{"fails after 55 min, long history", minutely, fails(55), long, 115},
		{"fails after 100 min", minutely, fails(100), skip, 205},
		{"hangs from the start", minutely, hangsAfter(0), skip, 65},
		{"hangs later", fiveMinutes, hangsAfter(30 * time.Minute), skip, 105},
		{"hangs once a day", "30 0 * * *", hangsAfter(0), skip, 153},
		{"overlaps, hangs once a day", "30 0 * * *", hangsAfter(0), allow, 153},
		{"overlaps, fails after 1 min", minutely, fails(1), allow, 8},
		{"overlaps, fails after 50 min", minutely, fails(50), allow, 56},
		{"overlaps, hangs from the start", minutely, hangsAfter(0), allow, 65},
		{"overlaps, hangs later", fiveMinutes, hangsAfter(30 * time.Minute), allow, 105},

		{"works at once", minutely, works(0), skip, 0},
		{"works without history", minutely, works(2), schedule.WithHistory(0), 0},
		{"works in 15 min", minutely, works(15), skip, 0},
		{"works in 58 min", minutely, works(58), skip, 0},
		{"works in 100 min, hourly", hourly, works(100), skip, 0},
		{"works in 80 min", minutely, slowsDown, skip, 0},
		{"fails twice an hour", minutely, failsBetween(10, 11), skip, 0},
		{"overlaps, works in 1 min", minutely, works(1), allow, 0},
		{"overlaps, works in 58 min", minutely, works(58), allow, 0},
		{"overlaps, works in 100 min, hourly", hourly, works(100), allow, 0},
		{"overlaps, works without history", minutely, works(2), schedule.WithHistory(0), 0},
		{"overlaps, mostly works", minutely, failsEveryThirdAtOnce(10*time.Minute + time.Second), allow,
			0},
	}
}

// Prometheus sees each job twice. The service "runner" is a replica that runs every tick. The
// service "bystander" is a replica that runs no tick and is replaced every 20 minutes.
func TestAlertsFireForUnhealthyJobsOnly(t *testing.T) {
	t.Parallel()
	if os.Getenv("QUORUMLOCK_ALERTS") == "" {
		t.Skip("needs promtool and is slow; make integration SUITE=monitoring runs it")
	}
	series := make(timeSeries)
	synctest.Test(t, func(t *testing.T) { simulateScrapes(newFixture(t), series) })
	rules, err := filepath.Abs("../../docs/monitoring/alerts.yml")
	must(t, err)
	var b strings.Builder
	fmt.Fprintf(&b, "rule_files: [%q]\nevaluation_interval: 1m\ntests:\n- interval: 1m\n", rules)
	b.WriteString("  input_series:\n")
	for _, name := range slices.Sorted(maps.Keys(series)) {
		fmt.Fprintf(&b, "  - {series: '%s', values: '%s'}\n", name, strings.Join(series[name], " "))
	}
	b.WriteString("  promql_expr_test:\n")
	for _, c := range alertCases() {
		for _, service := range []string{"runner", "bystander"} {
			firing := fmt.Sprintf(`count(ALERTS{alertstate="firing",job=%q,quorumlock_job_name=%q})`,
				service, c.name)
			// The number of minutes with an alert.
			minutes, want := simulatedMinutes, 0
			if c.firesFrom > 0 {
				minutes = simulatedMinutes - c.firesFrom
				want = minutes
			}
			fmt.Fprintf(&b, "  - expr: 'count_over_time(%s[%ds:1m]) or vector(0)'\n", firing, minutes*60-1)
			fmt.Fprintf(&b, "    eval_time: %dm\n    exp_samples: [{value: %d}]\n", simulatedMinutes-1, want)
		}
	}
	file := filepath.Join(t.TempDir(), "simulated.yml")
	must(t, os.WriteFile(file, []byte(b.String()), 0o600))
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
	if err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

var nextTimes = regexp.MustCompile(`(?m)^quorumlock_job_next_time_seconds.*\n`)

func simulateScrapes(f *fixture, series timeSeries) {
	withJobs := func(name string) *replica {
		p := f.replica(name)
		for _, c := range alertCases() {
			opts := []schedule.JobOption{c.option}
			if strings.HasPrefix(c.name, "overlaps") {
				opts = append(opts, allow)
			}
			p.add(c.name, c.crontab, c.run, opts...)
		}
		return p
	}
	runner := withJobs("runner")
	runner.Start()
	var bystander *replica
	for minute := range simulatedMinutes {
		f.until(fmt.Sprintf("%02d:%02d:30", minute/60, minute%60))
		if minute%20 == 0 {
			bystander = withJobs("bystander") // not started, so that it wins no tick
		}
		scrape := get(f, status.Metrics(runner.Scheduler), "/").Body.String()
		series.add(f, minute, "runner", scrape)
		// A started replica would also know the next ticks.
		next := strings.Join(nextTimes.FindAllString(scrape, -1), "")
		scrape = get(f, status.Metrics(bystander.Scheduler), "/").Body.String()
		series.add(f, minute, "bystander", scrape+next)
	}
}

// timeSeries holds one value per minute for each series, in promtool's format.
type timeSeries map[string][]string

func (all timeSeries) add(t testing.TB, minute int, service, scrape string) {
	target := fmt.Sprintf(`job=%q,instance="web-1"`, service)
	for line := range strings.Lines(scrape) {
		if line[0] == '#' {
			continue
		}
		space := strings.LastIndexByte(line, ' ')
		metric, labels, _ := strings.Cut(strings.TrimSuffix(line[:space], "}"), "{")
		value, err := strconv.ParseFloat(strings.TrimSpace(line[space:]), 64)
		must(t, err)
		if strings.HasSuffix(metric, "_time_seconds") {
			value -= midnight + 30 // promtool's clock is 0 at the first scrape
		}
		name := metric + "{" + target + "," + labels + "}"
		all[name] = append(all.padded(name, minute), fmt.Sprintf("%.0f", value))
	}
	for name := range all {
		if strings.Contains(name, target) {
			all[name] = all.padded(name, minute+1)
		}
	}
}

// padded returns the values of a series, filled up to a minute with "stale".
func (all timeSeries) padded(name string, minute int) []string {
	return append(all[name], slices.Repeat([]string{"stale"}, minute-len(all[name]))...)
}
