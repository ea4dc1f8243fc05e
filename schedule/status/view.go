package status

import (
	"fmt"
	"html/template"
	"time"

	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
)

// A view puts a snapshot into words, by the options of a page. It reads no clock and asks nobody.
type view struct {
	*page
	*snapshot
}

// A frame is what all pages have.
type frame struct {
	Title, Heading string
	Alarm          bool // for the icon of the tab
	Notices        []string
	Replica        string
	Now            time.Time
	Nodes          nodes
}

func (v view) frame(heading string, alarm bool) frame {
	outage := !v.nodes.HasQuorum() && !v.starting
	f := frame{Title: excerpt(v.title), Heading: heading, Alarm: alarm || outage,
		Replica: safetext.Text(v.source.Identity), Now: v.now, Nodes: v.nodes}
	if v.idle != "" {
		f.Notices = append(f.Notices, "This replica runs no ticks: "+v.idle+".")
	}
	if v.starting {
		f.Notices = append(f.Notices,
			"New or restarted nodes wait for MaxTTL before they vote. Ticks start after that.")
	}
	if outage {
		f.Notices = append(f.Notices,
			"This replica has no quorum. It starts no tick until a majority of the nodes votes.")
	}
	switch {
	case v.stale && v.readAt.IsZero():
		f.Notices = append(f.Notices, "The history could not be read yet, so ticks may be missing.")
	case v.stale:
		f.Notices = append(f.Notices, "The history was last read in full "+
			v.at(v.readAt.Truncate(time.Second))+", so newer ticks may be missing.")
	}
	return f
}

// A trouble is why a job needs attention. What and For follow its name in a sentence.
type trouble struct {
	Name, URL, State, What, Why string
	For                         template.HTML
}

// trouble returns what is wrong with a job, or nil.
func (v view) trouble(j *job) *trouble {
	row := j.failures()
	run, overdue := j.overdue(v.now)
	if j.retired || len(row) == 0 && !overdue && !j.onlySkipped() && !j.pilesUp(v.now) {
		return nil
	}
	t := &trouble{Name: safetext.Text(j.Name), URL: jobURL(j.Name)}
	if len(row) > 0 && !overdue {
		t.State, t.What, t.Why = states[row[0].Fate], v.failed(j, row), v.why(j, row[0])
		if n := v.missed[row[0].At.UnixMilli()]; row[0].Fate == quorum.FateMissed && n > 1 {
			t.Why += " " + count(n-1, "other job") + " missed a tick at the same time."
		}
		if at := j.memory.Succeeded; at.After(j.lastFailure()) {
			t.What += ". A manual run succeeded " + v.at(at.Truncate(time.Second))
		}
		return t
	}
	if !overdue && j.pilesUp(v.now) {
		ticks, oldest := j.behind()
		t.State = states[oldest.Fate]
		t.What = fmt.Sprintf("has %d unfinished runs, since %s", ticks+1, v.instant(oldest.At))
		t.Why = "They are still in progress, or their replicas crashed."
		return t
	}
	if !overdue {
		t.State, t.Why = states[quorum.FateSkipped], meanings[quorum.FateSkipped]
		t.What = "has skipped all its recent ticks"
		return t
	}
	t.State, t.What, t.For = states[run.Fate], "has been running for ", v.timer(began(run))
	t.Why = "It runs on " + runner(run) + "."
	if usual, known := j.usual(); known {
		t.Why += " It usually takes " + span(usual) + "."
	}
	if n := j.skipped(); n > 0 {
		t.Why += " " + count(n, "tick") + " skipped in the meantime."
	}
	if len(row) > 0 {
		t.Why += " It also " + v.failed(j, row) + ". " + v.why(j, row[0])
	}
	return t
}

// failed tells of a row of failures.
func (v view) failed(j *job, row []quorum.TickFate) string {
	first := row[len(row)-1]
	switch {
	case len(row) > 1 && len(row) == len(j.Ticks):
		return fmt.Sprintf("has not succeeded in any of its %d recorded ticks", len(row))
	case len(row) > 1 && j.mayHaveDropped(first):
		return fmt.Sprintf("has not succeeded for at least %d ticks in a row", len(row))
	case len(row) > 1:
		return fmt.Sprintf("has not succeeded for %d ticks in a row, since %s", len(row),
			v.instant(first.At))
	case first.Fate == quorum.FateMissed:
		return "missed its tick " + v.at(first.At)
	case isForgotten(first):
		return "may not have run " + v.at(first.At)
	case first.Fate == quorum.FateLost:
		return "lost its run " + v.at(first.At)
	}
	return "failed " + v.at(first.At) + " " + course(first)
}

// A next is the next tick of a job: In and At, or None and why.
type next struct {
	In       template.HTML
	At, None string
}

func (v view) next(j *job) next {
	switch {
	case j.retired:
		return next{None: "Removed", At: "last seen " + v.instant(j.seen.Truncate(time.Minute))}
	case !j.here:
		return next{None: "Not known", At: "not a job of this replica"}
	case v.idle != "":
		return next{None: "None here", At: v.idle}
	case j.Next.IsZero():
		return next{None: "None", At: "its schedule has ended"}
	}
	return next{In: v.timer(j.Next), At: v.instant(j.Next)}
}
