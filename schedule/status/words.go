package status

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/quorum"
)

// states name the fates, for people and as classes of the style sheet.
var states = map[quorum.Fate]string{
	quorum.FateUnknown: "unknown", quorum.FateOpen: "open", quorum.FateRuns: "running",
	quorum.FateTaken: "taken", quorum.FateDone: "ran", quorum.FateFailed: "failed",
	quorum.FateSkipped: "skipped", quorum.FateMissed: "missed", quorum.FateLost: "lost",
}

// meanings explain the fates that need it.
var meanings = map[quorum.Fate]string{
	quorum.FateUnknown: "Too few nodes answer, or they have no data for that time.",
	quorum.FateOpen:    "Waiting for a replica to claim the tick.",
	quorum.FateTaken:   "The result of the run is not recorded.",
	quorum.FateSkipped: "The previous run was still in progress.",
	quorum.FateMissed:  "No replica ran the tick: none was up, or none reached a quorum in time.",
	quorum.FateLost:    "The replica crashed, stalled or was disconnected. The work may be partly done.",
}

// why says more about a tick than its state does. Error texts of ticks get onto the page only here.
func (v view) why(j *job, t quorum.TickFate) string {
	switch refusal := j.memory.Refusal; {
	case t.Fate == quorum.FateFailed && !v.hideErrors:
		return excerpt(t.Err)
	case t.Fate == quorum.FateMissed && t.At.Equal(refusal.At):
		return "No replica ran the tick. This replica got no vote from " +
			excerpt(strings.Join(refusal.Nodes, ", ")) + "."
	case isForgotten(t):
		return "Most nodes lost their data, so the tick may or may not have run. Check the replicas' logs."
	case j.overlaps && hasNoEnd(t):
		return "No result yet: the run is in progress, or its replica crashed."
	case isInterrupted(t):
		return "The tick will be retried if it has attempts left."
	}
	return meanings[t.Fate]
}

// happened is the state of a tick at the beginning of a line.
func happened(t quorum.TickFate) string {
	if isInterrupted(t) {
		return "Interrupted"
	}
	return capital(states[t.Fate])
}

func isInterrupted(t quorum.TickFate) bool { return t.Fate == quorum.FateOpen && t.Replica != "" }

// isForgotten reports whether a tick counts as lost because most nodes have restarted since.
func isForgotten(t quorum.TickFate) bool { return t.Fate == quorum.FateLost && t.Replica == "" }

// runner is the replica on which the run of a tick began; "" if there is none.
func runner(t quorum.TickFate) string {
	if t.Fate == quorum.FateSkipped || t.Fate == quorum.FateMissed {
		return ""
	}
	return excerpt(t.Replica)
}

// course is "on web-1, took 3 s", as far as that is known.
func course(t quorum.TickFate) string {
	switch by := runner(t); {
	case t.Fate == quorum.FateSkipped:
		return "the previous run was in progress"
	case t.Fate == quorum.FateMissed:
		return "no replica ran it"
	case by == "":
		return ""
	case t.Fate == quorum.FateFailed:
		return "on " + by + ", after " + span(t.Took)
	case hasEnded(t):
		return "on " + by + ", took " + span(t.Took)
	default:
		return "on " + by
	}
}

// instant writes a time as briefly as it can be told from others: "03:00", "yesterday 03:00:15".
func (v view) instant(t time.Time) string {
	t = t.In(v.now.Location())
	layout := "15:04:05.999"
	if t.Second() == 0 && t.Nanosecond() < int(time.Millisecond) {
		layout = "15:04"
	}
	_, offset := t.Zone()
	_, offsetNow := v.now.Zone()
	if offset != offsetNow { // when daylight saving ends, two ticks can look the same
		layout += " MST"
	}
	const day = 24 * 60 * 60
	switch days := (t.Unix()+int64(offset))/day - (v.now.Unix()+int64(offsetNow))/day; {
	case days == 0:
		return t.Format(layout)
	case days == 1:
		return "tomorrow " + t.Format(layout)
	case days == -1:
		return "yesterday " + t.Format(layout)
	case t.Year() == v.now.Year():
		return t.Format("Mon 2 Jan " + layout)
	}
	return t.Format("Mon 2 Jan 2006 " + layout)
}

// at is instant for use after a verb: "at 03:00", "yesterday 03:00".
func (v view) at(t time.Time) string {
	text := v.instant(t)
	if text[0] <= '9' {
		return "at " + text
	}
	return text
}

// timer shows how long it is until t, or since then. The script of the page keeps it going.
func (v view) timer(t time.Time) template.HTML {
	class, d := "since", v.now.Sub(t)
	if d < 0 {
		class, d = "until", -d+time.Second-1
	}
	return template.HTML(`<time class="` + class + `" datetime="` +
		t.UTC().Format("2006-01-02T15:04:05.000Z") + `">` + roughly(d) + `</time>`)
}

// roughly writes a duration in one unit. live.js does the same.
func roughly(d time.Duration) string {
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < 100*time.Minute:
		return fmt.Sprintf("%d min", d.Round(time.Minute)/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", d.Round(time.Hour)/time.Hour)
	}
	return fmt.Sprintf("%.0f days", d.Hours()/24)
}

// span writes how long something took.
func span(d time.Duration) string {
	switch {
	case d < time.Second:
		return strconv.FormatInt(d.Milliseconds(), 10) + " ms"
	case d < 10*time.Second:
		return strings.TrimSuffix(strconv.FormatFloat(d.Seconds(), 'f', 1, 64), ".0") + " s"
	case d < time.Minute:
		return roughly(d)
	case d < time.Hour:
		return strings.TrimSuffix(fmt.Sprintf("%d min %d s", d/time.Minute, d/time.Second%60), " 0 s")
	}
	return strings.TrimSuffix(fmt.Sprintf("%d h %d min", d/time.Hour, d/time.Minute%60), " 0 min")
}

func latency(d time.Duration) string {
	if d < 10*time.Millisecond {
		return fmt.Sprintf("%.1f ms", d.Seconds()*1000)
	}
	return span(d)
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return strconv.Itoa(n) + " " + noun + "s"
}

// are is count with its verb: "1 job is", "2 jobs are".
func are(n int, noun string) string {
	if n == 1 {
		return count(n, noun) + " is"
	}
	return count(n, noun) + " are"
}

// capital begins words of our own with a capital letter.
func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
