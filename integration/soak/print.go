package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"time"
)

// summary returns the result in one line.
func (res jobResult) summary() string {
	return fmt.Sprintf("job %q: %d ticks due, %d ran once (%d late), %d twice, "+
		"%d not run with a reason; %d reported, %d unreported with a reason; %d violations",
		res.job, res.due, res.once, res.late, res.twice, len(res.missed),
		len(res.reported), len(res.unreported), len(res.violations))
}

// describe says why a tick did not run, and how it was reported.
func (res jobResult) describe(m miss) string {
	text := clockTime(m.at) + " not run"
	if as := res.reported[m.at.UnixMilli()]; as != "" {
		text += ", reported as " + as
	}
	return text + ": " + m.detail
}

// print writes the full result.
func (res jobResult) print(out io.Writer, faults []fault) {
	fmt.Fprintf(out, "\n%s\n", res.summary())
	for i := range replicas {
		name := fmt.Sprintf("web-%d", i+1)
		fmt.Fprintf(out, "  %s ran %d, with its clock off by %v\n", name, res.ranBy[name],
			baseOffsets[i])
	}
	if res.interrupted > 0 {
		fmt.Fprintf(out, "  %d runs were cut short: replica killed, or lock lost\n",
			res.interrupted)
	}
	kinds := map[string]int{}
	for _, m := range res.missed {
		kinds[m.kind]++
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		fmt.Fprintf(out, "  %d not run: %s\n", kinds[kind], kind)
	}
	res.printFaults(out, faults)
	fmt.Fprintf(out, "  machine stalls (PING slower than %v): %d\n",
		stallThreshold, len(res.stalls))
	for _, m := range res.missed {
		fmt.Fprintf(out, "  %s\n", res.describe(m))
	}
	for _, why := range res.unreported {
		fmt.Fprintln(out, "  not reported:", why)
	}
	for _, ms := range slices.Sorted(maps.Keys(res.reported)) {
		if res.done[ms] {
			fmt.Fprintf(out, "  %s ran, but was reported as lost: a fault lost its result\n",
				clockTime(time.UnixMilli(ms)))
		}
	}
	if res.reportedAgain > 0 {
		fmt.Fprintf(out, "  %d were reported again after a majority lost its data\n",
			res.reportedAgain)
	}
	for _, violation := range res.violations {
		fmt.Fprintln(out, "  VIOLATION:", violation)
	}
}

// printFaults writes how often each kind of fault occurred, and how many ticks it cost.
func (res jobResult) printFaults(out io.Writer, faults []fault) {
	type count struct{ times, missed int }
	counts := map[string]*count{}
	for _, f := range faults {
		name := f.kind()
		if counts[name] == nil {
			counts[name] = &count{}
		}
		counts[name].times++
		for _, m := range res.missed {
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
