package status

import (
	"cmp"
	"html"
	"html/template"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

const (
	// A strip has minBars bars, enough for the default history, or maxBars if a job has many more
	// ticks.
	minBars, maxBars = 20, 40
	// The 24-hour view has a bar for each half hour.
	dayBars, dayStep = 48, 30 * time.Minute
	// Heights are the CSS classes h1 to h8, because the Content-Security-Policy forbids inline
	// styles.
	medianHeight, fullHeight = 4, 8
)

// A strip is a row of bars. It is written without a template, because a page can have 1,920 bars.
type strip struct{ b strings.Builder }

// bar adds a bar. Only tip is escaped, so class must not contain untrusted text.
func (s *strip) bar(class string, height int, tip string) {
	for _, part := range [...]string{`<i class="`, class, " h", strconv.Itoa(height), `" title="`,
		html.EscapeString(tip), `"></i>`} {
		s.b.WriteString(part)
	}
}

func (s *strip) gap(bars int) { s.b.WriteString(strings.Repeat("<i></i>", bars)) }

func (s *strip) html() template.HTML { return template.HTML(s.b.String()) }

// tickStrip shows the newest ticks of a job, the oldest on the left. Like dayStrip, it adds the
// statuses of its bars to shown.
func (v view) tickStrip(j *job, length int, shown legend) (bars template.HTML, summary string) {
	ticks := j.Ticks[:min(len(j.Ticks), length)]
	median, _ := j.medianDuration()
	v = v.about(j)
	var s strip
	const typicalBarSize = 100 // bytes
	s.b.Grow(length * typicalBarSize)
	s.gap(length - len(ticks))
	for _, t := range slices.Backward(ticks) {
		v.tickBar(&s, t, median)
		shown[t.Word()] = true
	}
	_, summary = tally(ticks)
	return s.html(), summary
}

func (v view) tickBar(s *strip, t ledger.TickStatus, median time.Duration) {
	height := fullHeight
	if t.Status == ledger.StatusDone || t.Status == ledger.StatusTaken {
		// Doubling the duration adds two height steps. Differences of a few milliseconds are noise.
		const noise = 10 * time.Millisecond
		steps := math.Round(2 * math.Log2(float64(max(t.Took, 0)+noise)/float64(max(median, 0)+noise)))
		height = min(max(medianHeight+int(steps), 1), fullHeight)
	}
	tip := v.formatTime(t.At) + ": " + string(t.Word())
	if runner(t) != "" {
		tip += " " + runDetails(t)
	}
	if t.WasCutShort() {
		tip += ", interrupted"
	}
	s.bar(tickClass(t), height, tip)
}

func (v view) dayStart() time.Time { return v.now.Truncate(dayStep).Add((1 - dayBars) * dayStep) }

// hours returns the axis labels of the 24-hour view, one every six hours.
func (v view) hours() (labels []string) {
	for i := range time.Duration(4) {
		labels = append(labels, v.dayStart().Add(i*6*time.Hour).Format("15:04"))
	}
	return labels
}

// dayStrip shows the worst status in each half hour, so that an outage appears as a column across
// all jobs. A half hour before the start of the history is blank, and one without ticks is a line.
func (v view) dayStrip(j *job, shown legend) (bars template.HTML, summary string) {
	var s strip
	var bins [dayBars][]ledger.TickStatus
	begins, ticks := v.dayStart(), 0
	for ; ticks < len(j.Ticks) && !j.Ticks[ticks].At.Before(begins); ticks++ {
		i := min(j.Ticks[ticks].At.Sub(begins)/dayStep, dayBars-1)
		bins[i] = append(bins[i], j.Ticks[ticks])
	}
	for i, bin := range bins {
		from := begins.Add(time.Duration(i) * dayStep)
		switch {
		case len(bin) > 0:
			worst, text := tally(bin)
			shown[worst] = true
			height := fullHeight
			if worst == ledger.WordSucceeded || worst == ledger.WordNoResult {
				height = medianHeight
			}
			s.bar(classOf(worst), height,
				v.formatTime(from)+from.Add(dayStep).Format(" to 15:04: ")+text)
		case j.Since.IsZero() || from.Before(j.Since):
			s.gap(1)
		default:
			s.bar("idle", 1, "no tick")
		}
	}
	_, summary = tally(j.Ticks[:ticks])
	return s.html(), summary
}

var worstFirst = [...]ledger.Word{
	ledger.WordFailed, ledger.WordLost, ledger.WordMissed, ledger.WordRetrying, ledger.WordWaiting,
	ledger.WordOwed, ledger.WordRunning, ledger.WordQueued, ledger.WordUnknown, ledger.WordSkipped,
	ledger.WordDropped, ledger.WordGivenUp, ledger.WordPaused, ledger.WordSucceeded,
	ledger.WordNoResult, ledger.WordInterrupted, ledger.WordOpen,
}

// tally counts ticks by status, as in "2 failed, 38 succeeded", and returns the worst status.
func tally(ticks []ledger.TickStatus) (worst ledger.Word, text string) {
	var counts [len(worstFirst)]int
	for _, t := range ticks {
		counts[slices.Index(worstFirst[:], t.Word())]++
	}
	for i, n := range counts {
		switch word := worstFirst[i]; {
		case n > 0 && text == "":
			worst = word
			text = countWithStatus(n, word)
		case n > 0:
			text += ", " + countWithStatus(n, word)
		}
	}
	return worst, cmp.Or(text, "no ticks")
}

// countWithStatus returns a text such as "2 failed" or "2 with no result".
func countWithStatus(n int, word ledger.Word) string {
	if word == ledger.WordNoResult {
		return strconv.Itoa(n) + " with " + string(word)
	}
	return strconv.Itoa(n) + " " + string(word)
}
