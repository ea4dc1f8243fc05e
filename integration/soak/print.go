package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// summary returns the result in one line.
func (v jobResult) summary() string {
	return fmt.Sprintf("job %q: %d ticks due, %d ran once (%d late), %d twice, %d not run with a reason; "+
		"%d reported, %d unreported with a reason; %d violations", v.job, v.due, v.once, v.late, v.twice, len(v.missed),
		len(v.reported), len(v.unreported), len(v.violations))
}

// describe says why a tick did not run, and how it was reported.
func (v jobResult) describe(m miss) string {
	text := clockTime(m.at) + " not run"
	if as := v.reported[m.at.UnixMilli()]; as != "" {
		text += ", reported as " + as
	}
	return text + ": " + m.detail
}

// print writes the full result.
func (v jobResult) print(out io.Writer, faults []fault) {
	fmt.Fprintf(out, "\n%s\n", v.summary())
	for i := range replicas {
		name := fmt.Sprintf("web-%d", i+1)
		fmt.Fprintf(out, "  %s ran %d, with its clock off by %v\n", name, v.ranBy[name], baseOffsets[i])
	}
	if v.interrupted > 0 {
		fmt.Fprintf(out, "  %d runs were cut short: replica killed, or lock lost\n", v.interrupted)
	}
	kinds := map[string]int{}
	for _, m := range v.missed {
		kinds[m.kind]++
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		fmt.Fprintf(out, "  %d not run: %s\n", kinds[kind], kind)
	}
	v.printFaults(out, faults)
	fmt.Fprintf(out, "  machine stalls (PING slower than %v): %d\n",
		stallThreshold, len(v.stalls))
	for _, m := range v.missed {
		fmt.Fprintf(out, "  %s\n", v.describe(m))
	}
	for _, why := range v.unreported {
		fmt.Fprintln(out, "  not reported:", why)
	}
	for _, ms := range slices.Sorted(maps.Keys(v.reported)) {
		if v.done[ms] {
			fmt.Fprintf(out, "  %s ran, but was reported as lost: a fault lost its result\n", clockTime(time.UnixMilli(ms)))
		}
	}
	if v.reportedAgain > 0 {
		fmt.Fprintf(out, "  %d were reported again after a majority lost its data\n", v.reportedAgain)
	}
	for _, violation := range v.violations {
		fmt.Fprintln(out, "  VIOLATION:", violation)
	}
}

// printFaults writes how often each kind of fault occurred, and how many ticks it cost.
func (v jobResult) printFaults(out io.Writer, faults []fault) {
	type count struct{ times, missed int }
	counts := map[string]*count{}
	for _, f := range faults {
		name := f.kind()
		if counts[name] == nil {
			counts[name] = &count{}
		}
		counts[name].times++
		for _, m := range v.missed {
			if m.fault.from.Equal(f.from) {
				counts[name].missed++
			}
		}
	}
	fmt.Fprintf(out, "  %d faults:\n", len(faults))
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		n := counts[name]
		fmt.Fprintf(out, "    %-48s x%-3d ticks missed: %d\n", name, n.times, n.missed)
	}
}
