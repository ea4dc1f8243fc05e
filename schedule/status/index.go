package status

import (
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// maxProblems is how many problems are described at the top of the page. After an outage every job
// has a problem.
const maxProblems = 6

// maxUnread is how many jobs are listed without their history.
const maxUnread = 20

// An index is the template data for the list of all jobs.
type index struct {
	layout
	Problems, Pauses messageList
	Soonest          *row
	Rows             []*row
	Unlisted         string // a note on the jobs that match the query but have no row
	Others           string // a note on the jobs that this replica does not have
	Query            string
	Day              bool
	Hours            []string // the axis labels of the 24-hour view
	Slots            int      // the number of bars in each strip
}

// A messageList has up to maxProblems messages that are shown in full. Of any more, only the jobs'
// names are shown.
type messageList struct{ First, More []*message }

// add appends m, unless it is nil.
func (l *messageList) add(m *message) {
	switch {
	case m == nil:
	case len(l.First) < maxProblems:
		l.First = append(l.First, m)
	default:
		l.More = append(l.More, m)
	}
}

// A row is one job in the table.
type row struct {
	Name, URL, Schedule, Tags string
	Strip                     template.HTML
	Summary                   string // describes Strip for screen readers
	State, Latest, Details    string
	Origin                    string // of the latest run; see origin
	For                       template.HTML
	Next                      nextTick
}

func (v view) index(day bool, query string) index {
	x := index{Day: day, Query: safetext.Text(query), Hours: v.hours(), Slots: minSlots}
	var soonest *job
	local, paused := 0, 0
	for _, j := range v.jobs {
		if len(j.Ticks) >= (minSlots+maxSlots)/2 {
			x.Slots = maxSlots
		}
		x.Problems.add(v.problem(j))
		x.Pauses.add(v.pause(j))
		if !j.Next.IsZero() && !j.isPaused() && (soonest == nil || j.Next.Before(soonest.Next)) {
			soonest = j
		}
		if j.local {
			local++
		}
		if j.local && j.isPaused() {
			paused++
		}
	}
	for _, j := range v.jobs {
		r := v.row(j)
		if j == soonest && v.inactive == "" {
			x.Soonest = r
		}
		if !matches(query, j.Name, j.Tags) {
			continue
		}
		if day {
			r.Strip, r.Summary = v.dayStrip(j)
		} else {
			r.Strip, r.Summary = v.tickStrip(j, x.Slots)
		}
		x.Rows = append(x.Rows, r)
	}
	v.addUnread(&x, query)
	x.Others = v.describeOthers(len(v.jobs) - local)
	problems := len(x.Problems.First) + len(x.Problems.More)
	x.layout = v.layout(v.headline(problems, local, paused), problems > 0)
	return x
}

// addUnread adds rows for some of the jobs whose histories were not read.
func (v view) addUnread(x *index, query string) {
	found := 0
	for _, j := range v.unread.jobs {
		if !matches(query, j.name, nil) {
			continue
		}
		if found++; found <= maxUnread {
			r := v.row(v.unread.job(j))
			r.Latest, r.Details, r.Summary = "Not read", "open the job for its history", "not read"
			x.Rows = append(x.Rows, r)
		}
	}
	if found > maxUnread {
		x.Unlisted = countWithVerb(found-maxUnread, "more job") + " not listed. Search by name."
	}
}

// describeOthers describes the recently announced jobs that this replica does not have. read is how
// many of their histories were read.
func (v view) describeOthers(read int) string {
	unread := slices.IndexFunc(v.unread.jobs, v.unread.isRemoved)
	if unread < 0 {
		unread = len(v.unread.jobs)
	}
	if read+unread == 0 {
		return ""
	}
	text := countWithVerb(read+unread, "other job") +
		" not on this replica (on other replicas, or removed recently)."
	if unread > 0 {
		text += fmt.Sprintf(" This page does not check %d of them.", unread)
	}
	return text
}

// headline returns the sentence at the top of the page. It calls jobs on time only if that is
// known. So it counts only this replica's jobs, because any other job may have been removed.
func (v view) headline(problems, local, paused int) string {
	jobs := len(v.jobs)
	switch {
	case len(v.unsafe) > 0:
		return unsafeHeadline(v.unsafe)
	case v.starting:
		return "Starting: " + v.nodes.countdown()
	case v.nodes.quorumIn() > 0:
		return "No quorum: " + v.nodes.countdown()
	case !v.nodes.HasQuorum():
		return "No quorum: too few nodes vote"
	case problems == 1:
		return "1 of " + count(jobs, "job") + " needs attention"
	case problems > 1:
		return fmt.Sprintf("%d of %d jobs need attention", problems, jobs)
	case v.inactive != "":
		return capitalize(v.inactive)
	case v.stale && v.readAt.IsZero():
		return "The history has not been read yet"
	case v.stale:
		return "No job needed attention when the history was last read"
	case jobs == 0:
		return "There are no jobs"
	case local == 0:
		return "This replica has no jobs"
	case paused == local:
		return countWithVerb(paused, "job") + " paused"
	case paused > 0:
		return countWithVerb(local-paused, "job") + " on time, " + countWithVerb(paused, "job") + " paused"
	case local == 1:
		return "The job is on time"
	}
	return fmt.Sprintf("All %d jobs are on time", local)
}

func (v view) row(j *job) *row {
	r := &row{Name: safetext.Text(j.Name), URL: jobURL(j.Name), Schedule: excerpt(j.Schedule),
		Tags: excerpt(strings.Join(j.Tags, ", ")), Next: v.nextTick(j)}
	switch t, running := j.newest(isRunning); {
	case running:
		r.State, r.Latest, r.For = statusNames[t.Status], "Running for ", v.timer(startOf(t))
		r.Details = placeAndDuration(t) + ", due " + v.formatTime(shownTime(t))
		r.Origin = origin(t)
	case j.Running:
		r.State, r.Latest, r.Details = "running", "Running", "on "+safetext.Text(v.source.Identity)
	case len(j.Ticks) > 0:
		if t = j.Ticks[0]; len(j.recent) > 0 {
			t = j.recent[0]
		}
		at := shownTime(t)
		if t.Rerun {
			at = startOf(t).Truncate(time.Second)
		}
		r.State, r.Latest = statusNames[t.Status], statusLabel(t)+" "+v.at(at)
		r.Details, r.Origin = placeAndDuration(t), origin(t)
	case v.stale:
		r.Latest = "Not known"
	default:
		r.Latest = "No ticks recorded"
	}
	return r
}

// matches reports whether each word of the query is in the name or the tags.
func matches(query, name string, tags []string) bool {
	if query == "" {
		return true
	}
	text := strings.ToLower(safetext.Text(name + " " + strings.Join(tags, ", ")))
	return !slices.ContainsFunc(strings.Fields(strings.ToLower(query)), func(word string) bool {
		return !strings.Contains(text, word)
	})
}
