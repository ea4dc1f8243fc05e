package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// panelQueries returns the queries of all panels for a service.
func panelQueries(t *testing.T, service string) (queries []string) {
	text, err := os.ReadFile(dashboardFile)
	must(t, err)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal(text, &dashboard))
	variables := strings.NewReplacer("$job", service, "$__rate_interval", "5m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, "("+variables.Replace(target.Expr)+")")
		}
	}
	if len(queries) == 0 {
		t.Fatal("the dashboard has no queries")
	}
	return queries
}

// replicaSeries has the values of three replicas over ten minutes, in promtool's format. One has
// lost Redis at the start, and one its source. Those two keep what they have read last.
var replicaSeries = []struct{ metric, job, healthy, noRedis, noSource string }{
	{"history_read_time_seconds", "", "0+60x10", "0x10", "0+60x10"},
	{"job_failures", "recovered", "0x10", "3x10", "0x10"},
	{"job_failures", "resumed", "2x10", "0x10", "2x10"},
	{"job_paused", "resumed", "0x10", "1x10", "0x10"},
	{"job_schedule_conflict", "recovered", "0x10", "1x10", "0x10"},
	{"job_last_duration_seconds", "recovered", "5x10", "900x10", "5x10"},
	{"job_run_start_time_seconds", "recovered", "_", "0x10", "_"},
	{"source_up", "", "1x10", "1x10", "0x10"},
	{"source_failing_rows", "", "1x10", "4x10", "4x10"},
	{"source_invalid_rows", "", "0x10", "0x10", "4x10"},
	{"source_contradicted_rows", "", "0x10", "0x10", "4x10"},
	{"source_vanished_rows", "", "0x10", "0x10", "4x10"},
	{"source_future_rows", "", "0x10", "0x10", "4x10"},
}

// The service "all" has the three replicas, and "healthy" only the first.
func TestNoPanelShowsWhatACutOffReplicaReadLast(t *testing.T) {
	t.Parallel()
	require(t, "promtool")
	var test strings.Builder
	test.WriteString("tests:\n- interval: 1m\n  input_series:\n")
	for _, s := range replicaSeries {
		add := func(service, instance, values string) {
			labels := fmt.Sprintf("job=%q,instance=%q", service, instance)
			if s.job != "" {
				labels += fmt.Sprintf(",quorumlock_job_name=%q", s.job)
			}
			fmt.Fprintf(&test, "  - {series: 'quorumlock_%s{%s}', values: %q}\n", s.metric, labels,
				values)
		}
		add("healthy", "a", s.healthy)
		add("all", "a", s.healthy)
		add("all", "b", s.noRedis)
		add("all", "c", s.noSource)
	}
	test.WriteString("  promql_expr_test:\n")
	healthy := panelQueries(t, "healthy")
	for i, all := range panelQueries(t, "all") {
		if strings.HasPrefix(all, "(quorumlock_") {
			continue // the panel shows each replica by itself
		}
		difference := fmt.Sprintf("(%s != %s) or (%[1]s unless %[2]s) or (%[2]s unless %[1]s)",
			all, healthy[i])
		fmt.Fprintf(&test, "  - {expr: %q, eval_time: 10m, exp_samples: []}\n", difference)
	}
	file := filepath.Join(t.TempDir(), "panels.yml")
	must(t, os.WriteFile(file, []byte(test.String()), 0o600))
	out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", file).CombinedOutput()
	if err != nil {
		t.Errorf("got %v, want the same panels with and without those replicas:\n%s", err, out)
	}
}
