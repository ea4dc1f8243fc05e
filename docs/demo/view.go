package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"
)

// A view shows the demo's progress: as a live display on a terminal, otherwise as plain lines.
type view struct {
	cluster  *cluster
	out      *os.File
	url      string // of the status page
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
	fmt.Fprintln(v.out, "The status page, live:", v.url)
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

// printEvents prints the events since the last call.
func (v *view) printEvents() {
	for _, line := range v.cluster.log[v.printed:] {
		fmt.Fprintln(v.out, line)
	}
	v.printed = len(v.cluster.log)
	for _, e := range v.cluster.records[v.records:] {
		if e.Kind == "won" {
			fmt.Fprintln(v.out, e.received.Format("15:04:05.0"), v.tickLine(e))
		}
	}
	v.records = len(v.cluster.records)
}

// tickLine shows which replica won a tick, with how many votes and how fast. It has 69 columns.
func (v *view) tickLine(e entry) string {
	return fmt.Sprintf("  %-12s %s  %-9s %d/%d votes, claim %5.1f ms, %s",
		e.Job, clockTime(time.UnixMilli(e.At)), e.replica, e.Votes, len(v.cluster.addrs),
		float64(e.Claim)/1000, cmp.Or(e.Request, fmt.Sprintf("late %5.1f ms", float64(e.Late)/1000)))
}

// maxLines is the height of the display. With the address above, it fits a terminal of 24 lines.
const maxLines = 22

// draw replaces the previous display. It turns off line wrapping, so that each line takes one row.
func (v *view) draw() {
	lines := []string{bold("quorumlock demo") + "  " + v.progress(), v.nodeLine(), ""}
	for _, r := range v.cluster.replicas {
		if len(v.cluster.replicas) <= 7 || r.state != "killed" && r.state != "gone" {
			lines = append(lines, v.replicaLine(r))
		}
	}
	left := max(maxLines-len(lines)-2, 2) // two headings
	log := v.cluster.log
	events := min(left/2, 6, len(log))
	lines = append(lines, bold("ticks"))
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
	case "runs":
		state = green(state)
	case "killed", "frozen":
		state = red(state)
	}
	busy := strings.Join(sortedKeys(r.running), ", ")
	if busy != "" && r.state == "runs" {
		busy = "  > " + busy
	} else {
		busy = ""
	}
	return fmt.Sprintf("%-9s pid %-7d %s%*s %3d runs%s%s", r.name, r.cmd.Process.Pid,
		state, 8-len(r.state), "", r.runs,
		describeSkew(r.skew), busy)
}

// lastTicks returns lines for the most recent ticks that a replica won.
func (v *view) lastTicks(limit int) (lines []string) {
	for i := len(v.cluster.records) - 1; i >= 0 && len(lines) < limit; i-- {
		if e := v.cluster.records[i]; e.Kind == "won" {
			lines = append(lines, v.tickLine(e))
		}
	}
	return lines
}

func bold(s string) string  { return "\x1b[1m" + s + "\x1b[0m" }
func green(s string) string { return "\x1b[32m" + s + "\x1b[0m" }
func red(s string) string   { return "\x1b[31m" + s + "\x1b[0m" }
