// Package report presents the results of a benchmark run: as text for a terminal, as Markdown for
// docs/benchmarks.md, and as an SVG chart. It formats tables and knows nothing about the workloads.
package report

import (
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"time"
)

// A Report is the outcome of one run.
type Report struct {
	Command  string // the command line that reproduces the run
	Suite    string
	Coverage string // what the suite measures; may be empty
	Machine  Machine
	Start    time.Time
	Took     time.Duration

	Setup    []string // what a reader must know to interpret the figures
	Tables   []Table
	Bars     []Bar
	Failures []string // the first failure of each library that had one
}

// Print writes the report for a terminal.
func (r *Report) Print(out io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s\n%s\n\n", r.Machine, r.Command)
	for _, t := range r.Tables {
		b.WriteString(t.text() + "\n")
	}
	for _, failure := range r.Failures {
		fmt.Fprintf(&b, "first failure, %s\n", failure)
	}
	fmt.Fprintf(&b, "suite %s took %v\n", r.Suite, r.Took.Round(time.Second))
	_, err := io.WriteString(out, b.String())
	return err
}

// Markdown returns the report as one section of a page. chartLink is the path from the page to the
// chart, or "" for no chart.
func (r *Report) Markdown(chartLink string) string {
	var b strings.Builder
	m := r.Machine
	b.WriteString("## Comparison with other libraries\n\n")
	fmt.Fprintf(&b, "- Command: `%s` (suite %s), started %s, took %v\n", r.Command, r.Suite,
		r.Start.UTC().Format("2006-01-02 15:04 UTC"), r.Took.Round(time.Second))
	if r.Coverage != "" {
		b.WriteString(listItem("Covers: " + r.Coverage))
	}
	if m.Commit != "" {
		fmt.Fprintf(&b, "- Commit: %s\n", m.Commit)
	}
	fmt.Fprintf(&b, "- Machine: %s, %d CPUs, %s\n", m.CPU, m.CPUs, m.OS)
	fmt.Fprintf(&b, "- Software: %s; redis-server %s on loopback, without persistence\n",
		m.GoVersion, m.RedisVersion)
	b.WriteString(listItem("Modules: "+strings.Join(m.Modules, ", ")) + "\n")
	if chartLink != "" {
		fmt.Fprintf(&b, "![%s](%s)\n\n", chartAltText, filepath.ToSlash(chartLink))
	}
	b.WriteString("### Setup\n\n")
	for _, note := range r.Setup {
		b.WriteString(listItem(note))
	}
	b.WriteString("\n")
	for _, t := range r.Tables {
		b.WriteString(t.markdown() + "\n")
	}
	if len(r.Failures) > 0 {
		b.WriteString("### First failures\n\n")
		for _, failure := range r.Failures {
			b.WriteString("- " + strings.Join(strings.Fields(failure), " ") + "\n")
		}
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

const (
	chartAltText = "Speed of quorumlock relative to redsync"
	chartTitle   = "Speed relative to the faster redsync variant (black line: target)"
)
