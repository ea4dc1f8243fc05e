package status

import (
	"fmt"
	"html/template"
	"time"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
)

// A view turns a snapshot into template data, using the options of a page. It reads no clock and
// does no I/O.
type view struct {
	*page
	*snapshot
}

// A layout is the template data that all pages share.
type layout struct {
	Title, Heading string
	Alarm          bool // selects the icon of the browser tab
	Notices        []string
	Replica        string
	Now            time.Time
	Nodes          nodes
}

func (v view) layout(heading string, alarm bool) layout {
	outage := !v.nodes.HasQuorum() && !v.starting
	f := layout{Title: excerpt(v.title), Heading: heading, Alarm: alarm || outage,
		Replica: safetext.Text(v.source.Identity), Now: v.now, Nodes: v.nodes}
	if v.inactive != "" {
		f.Notices = append(f.Notices, "This replica runs no ticks: "+v.inactive+".")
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

// A message explains why a job needs attention, or how its last manual run went. For a problem,
// What and For follow the job's name in a sentence.
type message struct {
	Name, URL, State, What, Why string
	For                         template.HTML
}

// problem returns why a job needs attention, or nil if the job is healthy.
func (v view) problem(j *job) *message {
	streak := j.failures()
	run, overdue := j.overdue(v.now)
	if j.removed || len(streak) == 0 && !overdue && !j.onlySkipped() && !j.isPilingUp(v.now) {
		return nil
	}
	m := &message{Name: safetext.Text(j.Name), URL: jobURL(j.Name)}
	if len(streak) > 0 && !overdue {
		m.State = statusNames[streak[0].Status]
		m.What, m.Why = v.describeFailures(j, streak), v.explain(j, streak[0])
		if n := v.missed[streak[0].At.UnixMilli()]; streak[0].Status == ledger.StatusMissed && n > 1 {
			m.Why += " " + count(n-1, "other job") + " missed a tick at the same time."
		}
		if at := j.state.Succeeded; at.After(j.lastFailure()) {
			m.What += ". A manual run succeeded " + v.at(at.Truncate(time.Second))
		}
		return m
	}
	if !overdue && j.isPilingUp(v.now) {
		ticks, oldest := j.behind()
		m.State = statusNames[oldest.Status]
		m.What = fmt.Sprintf("has %d unfinished runs, since %s", ticks+1, v.formatTime(oldest.At))
		m.Why = "They are still in progress, or their replicas crashed."
		return m
	}
	if !overdue {
		m.State, m.Why = statusNames[ledger.StatusSkipped], explanations[ledger.StatusSkipped]
		m.What = "has skipped all its recent ticks"
		return m
	}
	m.State, m.What, m.For = statusNames[run.Status], "has been running for ", v.timer(startOf(run))
	m.Why = "It runs on " + runner(run) + "."
	if median, known := j.medianDuration(); known {
		m.Why += " It usually takes " + formatDuration(median) + "."
	}
	if n := j.skipped(); n > 0 {
		m.Why += " " + count(n, "tick") + " skipped in the meantime."
	}
	if len(streak) > 0 {
		m.Why += " It also " + v.describeFailures(j, streak) + ". " + v.explain(j, streak[0])
	}
	return m
}

// describeFailures describes a job's consecutive failures, which are ordered newest first.
func (v view) describeFailures(j *job, streak []ledger.TickStatus) string {
	first := streak[len(streak)-1]
	switch {
	case len(streak) > 1 && len(streak) == len(j.Ticks):
		return fmt.Sprintf("has not succeeded in any of its %d recorded ticks", len(streak))
	case len(streak) > 1 && j.mayHaveDropped(first):
		return fmt.Sprintf("has not succeeded for at least %d ticks in a row", len(streak))
	case len(streak) > 1:
		return fmt.Sprintf("has not succeeded for %d ticks in a row, since %s", len(streak),
			v.formatTime(first.At))
	case first.Status == ledger.StatusMissed:
		return "missed its tick " + v.at(first.At)
	case isLostWithData(first):
		return "may not have run " + v.at(first.At)
	case first.Status == ledger.StatusLost:
		return "lost its run " + v.at(first.At)
	}
	return "failed " + v.at(first.At) + " " + runDetails(first)
}

// A nextTick describes a job's next tick. If there is one, In and At are set. Otherwise None is
// set, and At gives the reason.
type nextTick struct {
	In       template.HTML
	At, None string
}

func (v view) nextTick(j *job) nextTick {
	switch {
	case j.removed:
		return nextTick{None: "Removed", At: "last seen " + v.formatTime(j.seen.Truncate(time.Minute))}
	case !j.local:
		return nextTick{None: "Not known", At: "not a job of this replica"}
	case v.inactive != "":
		return nextTick{None: "None here", At: v.inactive}
	case j.Next.IsZero():
		return nextTick{None: "None", At: "its schedule has ended"}
	}
	return nextTick{In: v.timer(j.Next), At: v.formatTime(j.Next)}
}
