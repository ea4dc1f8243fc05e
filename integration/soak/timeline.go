package main

import (
	"bytes"
	"fmt"
	"html"
	"maps"
	"slices"
	"time"
)

// Dimensions of the timeline, in pixels. The time axis wraps into a new band after bandDuration.
const (
	left, right, top = 150, 20, 80
	rowHeight        = 24
	plotWidth        = 1100
	bandDuration     = 4 * time.Minute
	bandHeight       = (replicas+1+nodes)*rowHeight + 44
)

const legendColumns, legendRow = 3, 18

// A drawing is a timeline under construction.
type drawing struct {
	bytes.Buffer
	from, until time.Time
	perSecond   float64
	kinds       []string // of faults; the legend gives each a letter
}

// timeline draws the result as SVG. Each replica has a row with a dot for each run, one row shows
// the ticks that did not run, and each node has a row. Faults are shaded in the rows that they
// affect.
func timeline(from, until time.Time, faults []fault, results ...jobResult) []byte {
	duration := min(until.Sub(from), bandDuration)
	d := &drawing{from: from, until: until, perSecond: plotWidth / duration.Seconds()}
	for _, f := range faults {
		d.kinds = append(d.kinds, f.kind())
	}
	slices.Sort(d.kinds)
	d.kinds = slices.Compact(d.kinds)
	bands := int((until.Sub(from) + bandDuration - 1) / bandDuration)
	width := left + plotWidth + right
	height := top + bands*bandHeight + (len(d.kinds)+legendColumns-1)/legendColumns*legendRow + 20
	d.add(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d"`, width, height)
	d.add(` viewBox="0 0 %d %d" font-family="sans-serif" font-size="12">`+"\n", width, height)
	d.add(`<rect width="%d" height="%d" fill="white"/>`+"\n", width, height)
	d.add(`<text x="10" y="62">%d faults. In each row, the first job is above the second.`,
		len(faults))
	for _, key := range [][2]string{{onTimeColor, "ran on time"}, {lateColor, "caught up"},
		{reportedColor, "reported as missed or lost"},
		{unreportedColor, "skipped, or not reported"}} {
		d.add(`<tspan dx="14" fill="%s">● %s</tspan>`, key[0], key[1])
	}
	d.add("</text>\n")
	for i := range bands {
		d.axes(i)
	}
	for _, f := range faults {
		d.fault(f)
	}
	for job, res := range results {
		d.ticks(job, res)
	}
	d.legend(top + bands*bandHeight + 20)
	d.add("</svg>\n")
	return d.Bytes()
}

// Colors of ticks.
const (
	onTimeColor     = "#1d5c87"
	lateColor       = "#c026d3"
	reportedColor   = "#d62828"
	unreportedColor = "#555"
)

// ticks draws the heading and the ticks of one job.
func (d *drawing) ticks(job int, res jobResult) {
	d.add(`<text x="10" y="%d" font-size="14">%s</text>`+"\n", 22+20*job,
		html.EscapeString(res.summary()))
	for _, ms := range slices.Sorted(maps.Keys(res.runs)) {
		for _, r := range res.runs[ms] {
			var i, start int
			if _, err := fmt.Sscanf(r.Replica, "web-%d.%d", &i, &start); err != nil {
				continue
			}
			at := time.UnixMilli(ms)
			if title := r.Replica + " ran " + clockTime(at); r.Late {
				d.dot(at, i-1, job, 3, lateColor, title+" late, at "+preciseTime(r.receivedAt))
			} else {
				d.dot(at, i-1, job, 2, onTimeColor, title)
			}
		}
	}
	for _, m := range res.missed {
		color := reportedColor
		if res.reported[m.at.UnixMilli()] == "" {
			color = unreportedColor
		}
		d.dot(m.at, replicas, job, 3, color, res.describe(m))
	}
}

func (d *drawing) add(format string, args ...any) { fmt.Fprintf(d, format, args...) }

// position returns the coordinates of a time in the given row.
func (d *drawing) position(at time.Time, line int) (x float64, y int) {
	i := int(at.Sub(d.from) / bandDuration)
	into := at.Sub(d.from) - time.Duration(i)*bandDuration
	return left + into.Seconds()*d.perSecond, top + i*bandHeight + line*rowHeight
}

// axes draws the rows and the time axis of band i.
func (d *drawing) axes(i int) {
	begin := d.from.Add(time.Duration(i) * bandDuration)
	end := begin.Add(min(bandDuration, d.until.Sub(begin)))
	for line := range replicas + 1 + nodes {
		x, y := d.position(begin, line)
		text := fmt.Sprintf("node %d", line-replicas)
		switch {
		case line < replicas:
			text = fmt.Sprintf("web-%d", line+1)
			if ahead := baseOffsets[line]; ahead != 0 {
				text += fmt.Sprintf(", clock %+.0f s", ahead.Seconds())
			}
		case line == replicas:
			text = "not run"
		}
		d.add(`<text x="10" y="%d">%s</text>`, y+rowHeight/2+4, text)
		d.add(`<line x1="%.0f" y1="%d" x2="%.1f" y2="%d" stroke="#ddd"/>`+"\n", x, y+rowHeight/2,
			x+end.Sub(begin).Seconds()*d.perSecond, y+rowHeight/2)
	}
	for at := begin; at.Before(end); at = at.Add(10 * time.Second) {
		x, y := d.position(at, replicas+1+nodes)
		d.add(`<text x="%.1f" y="%d" font-size="10" fill="#777">%v</text>`+"\n",
			x, y+12, at.Sub(d.from))
	}
}

// Colors of faults, by target.
const nodeColor, replicaColor = "#e9c46a", "#9ccfb1"

// fault shades a fault in the rows that it affects.
func (d *drawing) fault(f fault) {
	lines, color := []int{f.replica}, replicaColor
	if f.replica < 0 {
		lines, color = nil, nodeColor
		for _, n := range f.nodes {
			lines = append(lines, replicas+1+n)
		}
	}
	for _, line := range lines {
		x, y := d.position(f.from, line)
		d.add(`<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="%s" opacity="0.7">`,
			x, y+2, max(2, f.to.Sub(f.from).Seconds()*d.perSecond), rowHeight-4, color)
		d.add("<title>%s</title></rect>\n", html.EscapeString(f.String()))
	}
	x, y := d.position(f.from, slices.Min(lines))
	d.add(`<text x="%.1f" y="%d" font-size="10" fill="#333">%s</text>`+"\n",
		x+1, y+3, d.letter(f.kind()))
}

// letter returns the legend letter of a kind of fault.
func (d *drawing) letter(kind string) string {
	return string(rune('A' + slices.Index(d.kinds, kind)))
}

// legend explains the letters.
func (d *drawing) legend(y int) {
	for i, kind := range d.kinds {
		x := 10 + i%legendColumns*(plotWidth+left)/legendColumns
		d.add(`<text x="%d" y="%d">%s  %s</text>`+"\n", x, y+i/legendColumns*legendRow,
			d.letter(kind), html.EscapeString(kind))
	}
}

// dot draws one tick.
func (d *drawing) dot(at time.Time, line, job int, radius float64, color, title string) {
	if at.Before(d.from) || !at.Before(d.until) {
		return
	}
	x, y := d.position(at, line)
	d.add(`<circle cx="%.1f" cy="%d" r="%g" fill="%s"><title>%s</title></circle>`+"\n",
		x, y+rowHeight/2-4+8*job, radius, color, html.EscapeString(title))
}
