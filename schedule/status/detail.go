package status

import (
	"errors"
	"fmt"
	"html/template"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/bridge"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

// lateFrom is the delay from which the start of a run is worth a word.
const lateFrom = 2 * time.Second

// A detail is the page of one job.
type detail struct {
	frame
	Job     *row
	Trouble *trouble
	Request *trouble // the last run on request
	MayRun  bool
	Lanes   []lane
	Axis    []string // times below the lanes, evenly spaced
	Lines   []line
	Since   string
	Setup   *bridge.Job // nil: not a job of this replica
	Then    string
}

// A lane has the ticks that one replica ran, or nobody.
type lane struct {
	Replica, Summary string
	Strip            template.HTML
}

// A line is one tick in the table.
type line struct {
	Due, Exactly, State, What, Why, Replica, Took, Link string
	For                                                 template.HTML
}

// detail makes the page of a job. asked is when this visitor asked for a run, in Unix ms, or "".
func (v view) detail(j *job, setup bridge.Job, asked string) detail {
	d := detail{Job: v.row(j), Trouble: v.trouble(j), Request: v.request(j, asked)}
	d.frame = v.frame(d.Job.Name, d.Trouble != nil)
	if ticks := j.Ticks[:min(len(j.Ticks), mostSlots)]; len(ticks) > 0 {
		d.Lanes, d.Axis = v.lanes(j, ticks), v.axis(ticks)
	}
	for _, t := range j.Ticks {
		d.Lines = append(d.Lines, v.line(j, t))
	}
	if !j.Since.IsZero() {
		d.Since = v.instant(j.Since.Round(time.Second))
	}
	if j.here {
		var then []string
		for _, at := range setup.Next {
			then = append(then, v.instant(at))
		}
		d.Setup, d.Then = &setup, strings.Join(then, ", ")
	}
	return d
}

// lanes are in the order in which the replicas first ran a tick, so that a deploy shows as a step.
func (v view) lanes(j *job, ticks []quorum.TickFate) (lanes []lane) {
	var replicas []string
	for _, t := range slices.Backward(ticks) {
		if by := runner(t); by != "" && !slices.Contains(replicas, by) {
			replicas = append(replicas, by)
		}
	}
	usual, _ := j.usual()
	for _, replica := range append(replicas, "") {
		var s strip
		var own []quorum.TickFate
		for _, t := range slices.Backward(ticks) {
			if runner(t) != replica {
				s.gap(1)
				continue
			}
			v.tickBar(&s, t, usual)
			own = append(own, t)
		}
		if _, summary := tally(own); len(own) > 0 {
			lanes = append(lanes, lane{replica, summary, s.html()})
		}
	}
	return lanes
}

// axis labels the oldest and the newest tick and, if there are many, three between them.
func (v view) axis(ticks []quorum.TickFate) (labels []string) {
	steps := 1
	if len(ticks) >= leastSlots {
		steps = 4
	}
	for i := steps; i >= 0; i-- {
		labels = append(labels, v.instant(ticks[(i*(len(ticks)-1)+steps/2)/steps].At))
	}
	return slices.Compact(labels)
}

func (v view) line(j *job, t quorum.TickFate) line {
	l := line{Due: v.instant(t.At), Exactly: t.At.Format(time.RFC3339Nano), State: states[t.Fate],
		What: happened(t), Why: v.why(j, t), Replica: runner(t)}
	if t.Attempt > 1 {
		l.What += fmt.Sprintf(", attempt %d", t.Attempt)
	}
	if late := began(t).Sub(t.At); late >= lateFrom {
		l.What += ", started " + span(late) + " late"
	}
	if hasEnded(t) {
		l.Took = span(t.Took)
	} else if runs(t) {
		l.For = v.timer(began(t))
	}
	if v.link != nil && l.Replica != "" {
		l.Link = v.link(schedule.Tick{Job: j.Name, At: t.At, Attempt: t.Attempt, Token: t.Token},
			t.Replica)
	}
	return l
}

// request tells of the last run on request; nil if there is nothing to tell.
func (v view) request(j *job, asked string) *trouble {
	last := j.memory.Request
	run := func(at time.Time) string { return "The manual run requested " + v.at(at.Truncate(time.Second)) }
	here := " on " + safetext.Text(v.source.Identity)
	if ms, err := strconv.ParseInt(asked, 10, 64); err == nil && ms > max(last.Ended.UnixMilli(), 0) {
		t := &trouble{State: "open", What: run(time.UnixMilli(ms)) + " has no result" + here + " yet",
			Why: "Only the replica that received the request shows the result."}
		if j.Running {
			t.State, t.Why = "running", "The job is running here."
		}
		return t
	}
	switch {
	case last.At.IsZero():
		return nil
	case !last.Ran && errors.Is(last.Err, schedule.ErrTickOverlap):
		return &trouble{State: "skipped", What: run(last.At) + " did not start",
			Why: meanings[quorum.FateSkipped]}
	case !last.Ran:
		return &trouble{State: "missed", What: run(last.At) + " did not start",
			Why: excerpt(last.Err.Error())}
	case last.Err != nil:
		return &trouble{State: "failed", What: run(last.At) + " failed" + here + ", after " + span(last.Took),
			Why: v.why(j, quorum.TickFate{Fate: quorum.FateFailed, Err: fmt.Sprintf("%.200v", last.Err)})}
	}
	return &trouble{State: "ran", What: run(last.At) + " succeeded" + here + ", took " + span(last.Took)}
}
