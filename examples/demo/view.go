package main

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// A view shows the demo's progress: as a live display on a terminal, otherwise as plain lines.
type view struct {
	cluster  *cluster
	out      *os.File
	url      string // of the demo's page
	terminal bool
	stop     chan struct{}
	stopped  chan struct{}
	drawn    int // height of the last display
	printed  int // log lines printed so far
	records  int
}

func newView(s *cluster, out *os.File, url string) *view {
	info, err := out.Stat()
	terminal := err == nil && info.Mode()&os.ModeCharDevice != 0 && os.Getenv("TERM") != "dumb"
	return &view{cluster: s, out: out, url: url, terminal: terminal,
		stop: make(chan struct{}), stopped: make(chan struct{})}
}

// run updates the view until end is called.
func (v *view) run() {
	defer close(v.stopped)
	// Print the address above the display, because a line that is redrawn cannot be selected.
	fmt.Fprintln(v.out, "Watch it in your browser:", v.url)
	if !v.terminal {
		fmt.Fprintf(v.out, introduction, v.quorum(), len(v.cluster.addrs))
	}
	fmt.Fprintln(v.out, strings.Join(ttlNote, "\n"))
	if !v.terminal {
		fmt.Fprintln(v.out)
	}
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		v.show()
		select {
		case <-tick.C:
		case <-v.stop:
			v.show()
			return
		}
	}
}

func (v *view) end() {
	close(v.stop)
	<-v.stopped
}

func (v *view) show() {
	v.cluster.mu.Lock()
	defer v.cluster.mu.Unlock()
	if v.terminal {
		v.draw()
	} else {
		v.printEvents()
	}
}

// introduction explains the plain lines. On a terminal, the headings of the display do that.
const introduction = `
All replicas (processes) have the same jobs. A tick is one scheduled time of a
job, and runs on the replica that first gets the votes of %d of the %d nodes.
Each job has its own promise, whichever replicas and nodes fail:

  mail-outbox, sync-crm  NewScheduler      a tick starts at most once
  prices                 RepeatUnfinished  an interrupted run starts again
  newsletter             Elector           only the leader runs it
  billing                WithExactlyOnce   each tick commits exactly once

`

// printEvents prints the ticks and events since the last call, in the order of their times.
func (v *view) printEvents() {
	var lines []string
	for _, e := range v.cluster.records[v.records:] {
		if line := v.tickLine(e); line != "" {
			lines = append(lines, e.received.Format(eventTime)+line)
		}
	}
	lines = append(lines, v.cluster.log[v.printed:]...)
	v.records, v.printed = len(v.cluster.records), len(v.cluster.log)
	slices.SortStableFunc(lines, func(a, b string) int {
		return cmp.Compare(a[:len(eventTime)], b[:len(eventTime)])
	})
	for _, line := range lines {
		fmt.Fprintln(v.out, line)
	}
}

// tickLine says which replica won a tick or the election, or that a tick was interrupted or
// skipped. For other records it returns "". A line has at most 69 columns.
func (v *view) tickLine(e entry) string {
	tick := fmt.Sprintf("  %-12s %s ", e.Job, clockTime(e.tick()))
	switch {
	case e.Kind == "won":
		return tick + fmt.Sprintf("runs on %-9s %d/%d votes, %s", e.replica, e.Votes,
			len(v.cluster.addrs), cmp.Or(e.Request, fmt.Sprintf("%d ms late", e.Late/1000)))
	case e.Kind == "run" && e.Job == newsletter.name:
		return tick + fmt.Sprintf("runs on %-9s as leader, %d ms late", e.replica,
			e.received.Sub(e.tick()).Milliseconds())
	case e.Kind == "leader":
		return "  " + e.replica + " is the leader"
	case e.Kind == "cut":
		return tick + "interrupted on " + e.replica
	case e.Why == "skipped" && e.Request == "":
		return tick + "skipped: an earlier run still has the lock"
	}
	return ""
}

// quorum returns how many votes a replica needs for a tick.
func (v *view) quorum() int { return len(v.cluster.addrs)/2 + 1 }

// maxLines is the height of the display. With the address and ttlNote above, it fits a terminal of
// 24 lines.
const maxLines = 19

// draw replaces the previous display. It turns off line wrapping, so that each line takes one row.
func (v *view) draw() {
	lines := []string{bold("quorumlock demo") + "  " + v.progress(), v.nodeLine(), ""}
	for _, r := range v.cluster.replicas {
		if len(v.cluster.replicas) <= 6 || (r.state != "killed" && r.state != "stopped") {
			lines = append(lines, v.replicaLine(r))
		}
	}
	left := max(maxLines-len(lines)-2, 2) // two headings
	log := v.cluster.log
	events := min(left/2, 6, len(log))
	lines = append(lines, bold("ticks")+fmt.Sprintf(
		" (scheduled times of jobs): the first replica with %d votes runs each", v.quorum()))
	lines = append(lines, v.lastTicks(min(left-events, 10))...)
	lines = append(lines, bold("events"))
	lines = append(lines, log[len(log)-events:]...)
	var b strings.Builder
	if v.drawn > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", v.drawn)
	}
	b.WriteString("\x1b[?7l")
	for _, line := range lines {
		b.WriteString("\r\x1b[2K" + line + "\n")
	}
	b.WriteString("\x1b[J\x1b[?7h")
	fmt.Fprint(v.out, b.String())
	v.drawn = len(lines)
}

// progress returns a progress bar for the counted period.
func (v *view) progress() string {
	s := v.cluster
	if s.from.IsZero() {
		return "starting replicas ..."
	}
	const width = 30
	part := float64(time.Since(s.from)) / float64(s.until.Sub(s.from))
	done := int(min(max(part, 0), 1) * width)
	return fmt.Sprintf("[%s%s] %s", strings.Repeat("=", done), strings.Repeat(" ", width-done),
		max(time.Until(s.until), 0).Round(time.Second))
}

func (v *view) nodeLine() string {
	var b strings.Builder
	b.WriteString("nodes    ")
	for i, up := range v.cluster.up {
		if up {
			fmt.Fprintf(&b, " %s %d", green("●"), i+1)
		} else {
			fmt.Fprintf(&b, " %s %d", red("○"), i+1)
		}
	}
	return b.String()
}

func (v *view) replicaLine(r *replica) string {
	state := r.state
	switch state {
	case "running":
		state = green(state)
	case "killed", "frozen":
		state = red(state)
	}
	busy := strings.Join(sortedKeys(r.running), ", ")
	if busy != "" && r.state == "running" {
		busy = ", now " + busy
	} else {
		busy = ""
	}
	if r.name == v.cluster.leader() {
		busy = ", leader" + busy
	}
	return fmt.Sprintf("%-9s pid %-7d %s%*s %3d runs%s", r.name, r.cmd.Process.Pid,
		state, 8-len(r.state), "", r.runs, busy)
}

// lastTicks returns lines for the most recent ticks that have one.
func (v *view) lastTicks(limit int) (lines []string) {
	for i := len(v.cluster.records) - 1; i >= 0 && len(lines) < limit; i-- {
		if line := v.tickLine(v.cluster.records[i]); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

func bold(s string) string  { return "\x1b[1m" + s + "\x1b[0m" }
func green(s string) string { return "\x1b[32m" + s + "\x1b[0m" }
func red(s string) string   { return "\x1b[31m" + s + "\x1b[0m" }
