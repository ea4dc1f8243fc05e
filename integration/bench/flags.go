package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
)

// options are the parsed flags.
type options struct {
	suite      suite
	command    string // shown in the report
	files      report.Files
	profileDir string
}

// sizeFlags are the flags that change a suite's sizes, and the suites that accept each.
var sizeFlags = map[string][]string{
	"rounds":   {"short", "core", "delay", "handoff", "guard", "cluster", "profile", "full"},
	"callers":  {"guard", "profile"},
	"for":      {"tick", "idle", "cluster", "fleet"},
	"takes":    {"tick"},
	"jobs":     {"tick", "fleet"},
	"replicas": {"fleet"},
	"spread":   {"fleet"},
}

// sizes are the values of sizeFlags. Zero keeps the suite's own value.
type sizes struct {
	rounds, callers, jobs, replicas int
	spread                          bool
	duration, runTime               time.Duration
}

// parseFlags parses args. For -h it prints the usage and returns flag.ErrHelp.
func parseFlags(args []string, stderr io.Writer) (opts options, err error) {
	var z sizes
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	name := flags.String("suite", "core", "`name` of the suite to run")
	flags.StringVar(&opts.files.Page, "out", "", "write the report to this Markdown `file`")
	flags.StringVar(&opts.files.Chart, "svg", "", "write the chart to this `file`")
	flags.StringVar(&opts.profileDir, "profile", "",
		"write cpu.pprof and allocs.pprof to this `directory`")
	flags.StringVar(&opts.command, "command", "",
		"command line to show in the report (default: this program and its flags)")
	flags.IntVar(&z.rounds, "rounds", 0, "rounds of lock + unlock and of hand-offs")
	flags.IntVar(&z.callers, "callers", 0, "guard, profile: concurrent callers (default 64)")
	flags.DurationVar(&z.duration, "for", 0,
		"tick, idle, cluster: time to measure each row (default 30s, for cluster 16s);"+
			" fleet: the period of the jobs (default 1m)")
	flags.DurationVar(&z.runTime, "takes", 0, "tick: duration of each run, under 500ms")
	flags.IntVar(&z.jobs, "jobs", 0,
		"tick: jobs that are due each second (default 1); fleet: jobs (default 1000)")
	flags.IntVar(&z.replicas, "replicas", 0, "fleet: replicas (default 50)")
	flags.BoolVar(&z.spread, "spread", false, "fleet: spread the jobs over the period's seconds")
	flags.SetOutput(io.Discard) // the caller prints the error
	err = flags.Parse(args)
	if errors.Is(err, flag.ErrHelp) {
		flags.SetOutput(stderr)
		printUsage(stderr)
		flags.PrintDefaults()
	}
	if err != nil {
		return opts, err
	}
	if flags.NArg() > 0 {
		return opts, fmt.Errorf("unexpected arguments %q: bench takes only flags, see -h",
			flags.Args())
	}
	if opts.command == "" {
		opts.command = strings.Join(append([]string{"go run ./bench"}, args...), " ")
	}
	if opts.suite, err = suiteNamed(*name); err != nil {
		return opts, err
	}
	flags.Visit(func(f *flag.Flag) {
		if accepted, ok := sizeFlags[f.Name]; ok && !slices.Contains(accepted, *name) {
			err = fmt.Errorf("-%s applies only to these suites: %s", f.Name,
				strings.Join(accepted, ", "))
		}
	})
	if err != nil {
		return opts, err
	}
	return opts, z.apply(&opts.suite)
}

func printUsage(w io.Writer) {
	fmt.Fprint(w, "bench compares quorumlock with other Redis lock libraries. It starts its own"+
		" redis-server processes.\n\nSuites:\n")
	for _, s := range suites() {
		fmt.Fprintf(w, "  %-10s %s (%s)\n", s.name, s.covers, s.takes)
	}
	fmt.Fprintln(w, "\nFlags:")
}

// apply checks the sizes and sets them in s. It extends the suite's timeout to match.
func (z sizes) apply(s *suite) error {
	switch {
	case min(z.rounds, z.callers, z.jobs, z.replicas) < 0:
		return errors.New("-rounds, -callers, -jobs and -replicas must not be negative")
	case z.duration != 0 && z.duration < time.Second:
		return errors.New("-for must be at least 1s")
	case z.runTime < 0 || z.runTime >= time.Second/2:
		return errors.New("-takes must be at least 0s and under 500ms")
	}
	if s.fleet.replicas > 0 {
		return z.applyToFleet(s)
	}
	if z.rounds > 0 {
		s.timeout *= time.Duration(1 + z.rounds/s.rounds)
		s.rounds = z.rounds
	}
	if z.callers > 0 {
		s.lockUnlockCases[0].callers = z.callers
	}
	if z.jobs > 0 {
		s.tickJobs = z.jobs
	}
	if z.duration > 0 {
		s.timeout *= 1 + z.duration/s.rowDuration
		s.rowDuration = z.duration.Truncate(time.Second)
	}
	s.tickRunTime = z.runTime
	return nil
}

func (z sizes) applyToFleet(s *suite) error {
	f := &s.fleet
	f.replicas, f.jobs = cmp.Or(z.replicas, f.replicas), cmp.Or(z.jobs, f.jobs)
	f.period, f.spread = cmp.Or(z.duration, f.period), z.spread
	if f.period%time.Second != 0 || time.Minute%f.period != 0 {
		return errors.New("-for must be whole seconds that divide a minute, such as 10s")
	}
	return nil
}
