package status

import (
	"fmt"
	"html/template"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/safetext"
)

// mostTroubles is how many are told at the top. After an outage every job has one.
const mostTroubles = 6

// maxUnread is how many jobs are listed without their history.
const maxUnread = 20

// An index is the page of all jobs.
type index struct {
	frame
	Troubles []*trouble
	More     []*trouble // beyond mostTroubles: only named
	Soonest  *row
	Rows     []*row
	Unlisted string // how many jobs match the query and have no row
	Others   string // about the jobs that this replica does not have
	Query    string
	Day      bool
	Hours    []string // the axis of Day
	Slots    int      // for ticks, in each strip
}

// A row is one job in the table.
type row struct {
	Name, URL, Schedule, Tags string
	Strip                     template.HTML
	Summary                   string // of Strip, for those who do not see it
	State, Latest, Course     string
	For                       template.HTML
	Next                      next
}

func (v view) index(day bool, query string) index {
	x := index{Day: day, Query: safetext.Text(query), Hours: v.hours(), Slots: leastSlots}
	var soonest *job
	local := 0
	for _, j := range v.jobs {
		if len(j.Ticks) >= (leastSlots+mostSlots)/2 {
			x.Slots = mostSlots
		}
		if t := v.trouble(j); t != nil {
			x.Troubles = append(x.Troubles, t)
		}
		if !j.Next.IsZero() && (soonest == nil || j.Next.Before(soonest.Next)) {
			soonest = j
		}
		if j.here {
			local++
		}
	}
	for _, j := range v.jobs {
		r := v.row(j)
		if j == soonest && v.idle == "" {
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
	x.Others = v.aboutOthers(len(v.jobs) - local)
	x.frame = v.frame(v.verdict(len(x.Troubles), local), len(x.Troubles) > 0)
	if len(x.Troubles) > mostTroubles {
		x.Troubles, x.More = x.Troubles[:mostTroubles], x.Troubles[mostTroubles:]
	}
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
			r.Latest, r.Course, r.Summary = "Not read", "open the job for its history", "not read"
			x.Rows = append(x.Rows, r)
		}
	}
	if found > maxUnread {
		x.Unlisted = are(found-maxUnread, "more job") + " not listed. Search by name."
	}
}

// aboutOthers describes the recently announced jobs that this replica does not have. read is how
// many of their histories were read.
func (v view) aboutOthers(read int) string {
	unread := slices.IndexFunc(v.unread.jobs, v.unread.isRetired)
	if unread < 0 {
		unread = len(v.unread.jobs)
	}
	if read+unread == 0 {
		return ""
	}
	text := are(read+unread, "other job") + " not on this replica (on other replicas, or removed recently)."
	if unread > 0 {
		text += fmt.Sprintf(" This page does not check %d of them.", unread)
	}
	return text
}

// verdict is the one sentence at the top. It says that all is well only if that is known, and so
// only of this replica's jobs: any other job may have been removed.
func (v view) verdict(troubles, local int) string {
	jobs := len(v.jobs)
	switch {
	case v.starting:
		return "Starting: " + v.nodes.countdown()
	case v.nodes.quorumIn() > 0:
		return "No quorum: " + v.nodes.countdown()
	case !v.nodes.HasQuorum():
		return "No quorum: too few nodes vote"
	case troubles == 1:
		return "1 of " + count(jobs, "job") + " needs attention"
	case troubles > 1:
		return fmt.Sprintf("%d of %d jobs need attention", troubles, jobs)
	case v.idle != "":
		return capital(v.idle)
	case v.stale && v.readAt.IsZero():
		return "The history has not been read yet"
	case v.stale:
		return "No job needed attention when the history was last read"
	case jobs == 0:
		return "There are no jobs"
	case local == 0:
		return "This replica has no jobs"
	case local == 1:
		return "The job is on time"
	}
	return fmt.Sprintf("All %d jobs are on time", local)
}

func (v view) row(j *job) *row {
	r := &row{Name: safetext.Text(j.Name), URL: jobURL(j.Name), Schedule: excerpt(j.Schedule),
		Tags: excerpt(strings.Join(j.Tags, ", ")), Next: v.next(j)}
	switch t, running := j.newest(runs); {
	case running:
		r.State, r.Latest, r.For = states[t.Fate], "Running for ", v.timer(began(t))
		r.Course = course(t) + ", due " + v.instant(t.At)
	case j.Running:
		r.State, r.Latest, r.Course = "running", "Running", "on "+safetext.Text(v.source.Identity)
	case len(j.Ticks) > 0:
		t = j.Ticks[0]
		r.State, r.Latest, r.Course = states[t.Fate], happened(t)+" "+v.at(t.At), course(t)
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
