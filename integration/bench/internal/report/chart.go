package report

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// A Bar shows the speed of quorumlock relative to a reference, such as redsync.
type Bar struct {
	Label  string
	Ratio  float64
	Target float64 // drawn as a line; 0 means none
}

// Dimensions of the chart, in pixels.
const (
	plotWidth, rightMargin          = 480, 90
	topMargin, rowHeight, barHeight = 60, 30, 18
	letterWidth                     = 8 // upper bound for the average width of a letter
)

// chart draws the bars as SVG. The scale is logarithmic, so 2x and 0.5x are equally far from 1x.
func chart(title string, bars []Bar) string {
	low, high := chartRange(bars)
	left := 20
	for _, bar := range bars {
		left = max(left, 20+letterWidth*len(bar.Label))
	}
	at := func(ratio float64) float64 {
		part := (math.Log10(ratio) - low) / (high - low)
		return float64(left) + plotWidth*min(max(part, 0), 1)
	}
	width := left + plotWidth + rightMargin
	height := topMargin + len(bars)*rowHeight + 20
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d"`, width, height)
	fmt.Fprintf(&b, ` viewBox="0 0 %d %d" font-family="sans-serif" font-size="13">`+"\n",
		width, height)
	fmt.Fprintf(&b, `<rect width="%d" height="%d" fill="white"/>`+"\n", width, height)
	fmt.Fprintf(&b, `<text x="10" y="22" font-size="15">%s</text>`+"\n", html.EscapeString(title))
	for power := math.Ceil(low); power <= high; power++ {
		x := at(math.Pow(10, power))
		fmt.Fprintf(&b, `<line x1="%.1f" y1="%d" x2="%.1f" y2="%d" stroke="#ddd"/>`+"\n",
			x, topMargin-6, x, height-14)
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="middle" fill="#555">%gx</text>`+"\n",
			x, topMargin-12, math.Pow(10, power))
	}
	for i, bar := range bars {
		b.WriteString(bar.draw(topMargin+i*rowHeight, at))
	}
	b.WriteString("</svg>\n")
	return b.String()
}

// draw returns the SVG for one bar from 1x to its ratio, with its value and its target. at converts
// a ratio to an x coordinate.
func (bar Bar) draw(y int, at func(float64) float64) string {
	var b strings.Builder
	middle := y + barHeight - 4
	fmt.Fprintf(&b, `<text x="%.1f" y="%d" text-anchor="end">%s</text>`+"\n",
		at(0)-10, middle, html.EscapeString(bar.Label))
	if !drawable(bar.Ratio) {
		fmt.Fprintf(&b, `<text x="%.1f" y="%d" fill="#555">not measured</text>`+"\n", at(1)+4,
			middle)
		return b.String()
	}
	from, to := at(min(bar.Ratio, 1)), at(max(bar.Ratio, 1))
	color := "#2f6fab"
	if bar.Target > 0 && bar.Ratio < bar.Target {
		color = "#c8782a"
	}
	fmt.Fprintf(&b, `<rect x="%.1f" y="%d" width="%.1f" height="%d" fill="%s"/>`+"\n",
		from, y, max(to-from, 1), barHeight, color)
	end := to // the value is printed to the right of this
	if bar.Target > 0 {
		end = max(to, at(bar.Target))
		fmt.Fprintf(&b, `<line x1="%.1f" y1="%d" x2="%.1f" y2="%d" stroke="black" stroke-width="2"/>`+
			"\n", at(bar.Target), y-3, at(bar.Target), y+barHeight+3)
	}
	fmt.Fprintf(&b, `<text x="%.1f" y="%d">%s</text>`+"\n", end+6, middle, FormatRatio(bar.Ratio))
	return b.String()
}

// chartRange returns the ends of the scale as exponents of ten. The scale covers all bars and
// targets, and always includes 1x and 10x.
func chartRange(bars []Bar) (low, high float64) {
	low, high = 0, 1
	for _, bar := range bars {
		for _, v := range []float64{bar.Ratio, bar.Target} {
			if drawable(v) {
				low = min(low, math.Log10(v))
				high = max(high, math.Log10(v))
			}
		}
	}
	return math.Floor(low*2) / 2, math.Ceil(high*2) / 2
}

// drawable reports whether a ratio can be shown on a logarithmic scale.
func drawable(v float64) bool { return v > 0 && !math.IsInf(v, 0) && !math.IsNaN(v) }

// FormatRatio formats a ratio with about three significant digits.
func FormatRatio(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0fx", v)
	case v >= 10:
		return fmt.Sprintf("%.1fx", v)
	}
	return fmt.Sprintf("%.2fx", v)
}
