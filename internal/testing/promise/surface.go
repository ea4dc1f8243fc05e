package promise

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
)

// Surface lists, in sorted lines, what scripts, dashboards and browsers rely on: the command's
// flags, exit codes and JSON keys, the names of metrics, labels and alerts, and the HTTP routes.
// It observes running programs, so the lines do not depend on how the code is organized.
//
// nodes are four new servers. Surface kills the last, because some keys need a failing node.
func Surface(
	ctx context.Context, checkout string, p Programs, nodes redisproc.Nodes,
) ([]string, error) {
	lines, err := alertRules(checkout)
	if err != nil {
		return nil, err
	}
	if err := nodes[3].Kill(); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, p.Tests, "-test.run=Surface", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), "COMMAND="+p.Command, "NODES="+strings.Join(nodes.Addrs(), " "))
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, out)
	}
	for line := range strings.Lines(string(out)) {
		if line, ok := strings.CutPrefix(line, "surface: "); ok {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	slices.Sort(lines)
	return slices.Compact(lines), nil
}

var ruleOrSeverity = regexp.MustCompile(`(?m)^\s*- (alert|record): *(\S+)|\bseverity: *\w+`)

// alertRules lists the alerts, their severity label and the recording rules of a checkout.
func alertRules(checkout string) (lines []string, err error) {
	content, err := os.ReadFile(filepath.Join(checkout, "docs", "monitoring", "alerts.yml"))
	rule := ""
	for _, match := range ruleOrSeverity.FindAllStringSubmatch(string(content), -1) {
		if match[1] == "" {
			lines = append(lines, rule+": label severity")
			continue
		}
		rule = "rule " + match[1] + " " + match[2]
		lines = append(lines, rule)
	}
	return lines, err
}
