package main

import (
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
)

func TestHelpListsTheSuites(t *testing.T) {
	t.Parallel()
	var stderr strings.Builder
	if _, err := parseFlags([]string{"-h"}, &stderr); !errors.Is(err, flag.ErrHelp) {
		t.Errorf("got %v, want flag.ErrHelp", err)
	}
	help := stderr.String()
	for _, s := range suites() {
		if s.covers == "" || s.takes == "" || !strings.Contains(help, s.covers+" ("+s.takes+")\n") {
			t.Errorf("help does not describe suite %s and its duration:\n%s", s.name, help)
		}
	}
	if strings.Contains(help, "go run ./bench -h") {
		t.Errorf("help shows its own command line:\n%s", help)
	}
}

func TestReportedCommandDefaultsToTheArguments(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ args, want string }{
		{"", "go run ./bench"}, {"-suite short", "go run ./bench -suite short"},
		{"-suite short -command make", "make"},
	} {
		opts, err := parseFlags(strings.Fields(tc.args), io.Discard)
		if err != nil || opts.command != tc.want {
			t.Errorf("%q: got %q, %v, want %q", tc.args, opts.command, err, tc.want)
		}
	}
}

func TestSizeFlagsChangeTheSuite(t *testing.T) {
	t.Parallel()
	opts, err := parseFlags(strings.Fields("-suite tick -for 10m -takes 100ms -jobs 3"), io.Discard)
	if s := opts.suite; err != nil || s.rowDuration != 10*time.Minute || s.tickJobs != 3 ||
		s.tickRunTime != 100*time.Millisecond || s.timeout < 45*time.Minute {
		t.Errorf("tick: got %+v, %v", s, err)
	}
	opts, err = parseFlags(strings.Fields("-suite guard -rounds 2 -callers 8"), io.Discard)
	if s := opts.suite; err != nil || s.rounds != 2 || s.lockUnlockCases[0].callers != 8 {
		t.Errorf("guard: got %+v, %v", s, err)
	}
}

func TestInvalidFlagsAreReportedInOneLine(t *testing.T) {
	t.Parallel()
	for args, want := range map[string]string{
		"short":                   "only flags",
		"-no-such":                "-no-such",
		"-suite fill":             "short, core, delay, handoff",
		"-for 10s":                "-for applies only to these suites: tick, idle",
		"-suite hold -rounds 2":   "-rounds applies only",
		"-rounds -1":              "must not be negative",
		"-suite idle -for 10ms":   "-for must be at least 1s",
		"-suite tick -takes 0.5s": "under 500ms",
		"-suite fleet -for 7s":    "divide a minute",
		"-suite tick -spread":     "-spread applies only",
	} {
		var stderr strings.Builder
		if got := command(strings.Fields(args), io.Discard, &stderr); got != 2 {
			t.Errorf("%s: status %d, want 2", args, got)
		}
		if got := stderr.String(); !strings.Contains(got, want) || strings.Count(got, "\n") != 1 {
			t.Errorf("%s: got %q, want one line with %q", args, got, want)
		}
	}
}

func TestUnwritableFilesAreReportedBeforeMeasuring(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	existing := filepath.Join(dir, "existing.md")
	if err := os.WriteFile(existing, []byte("an older page"), 0o600); err != nil {
		t.Fatal(err)
	}
	missing := filepath.Join(dir, "missing", "x")
	files := func(page, chart string) options {
		return options{files: report.Files{Page: page, Chart: chart}}
	}
	for want, opts := range map[string]options{
		"-out: ":                         files(missing, ""),
		"-svg: ":                         files(existing, missing),
		"-out: open " + dir:              files(dir, ""),
		"-out and -svg are the same":     files(existing, dir+"/./existing.md"),
		"-svg: open " + missing + ": no": files("", missing),
		"-profile: ":                     {profileDir: existing},
	} {
		// The suite's timeout is zero, so a run that had started would fail with another error.
		err := run(t.Context(), opts, io.Discard, io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", opts.files, err, want)
		}
	}
	if err := files(existing, filepath.Join(dir, "new.svg")).files.Check(); err != nil {
		t.Error(err)
	}
	if page, err := os.ReadFile(existing); string(page) != "an older page" {
		t.Errorf("the existing page is now %q, %v", page, err)
	}
	if all, err := os.ReadDir(dir); len(all) != 1 {
		t.Errorf("the check left %v, %v", all, err)
	}
}
