package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/bulk"
	"github.com/quorumlock/quorumlock/internal/ledger"
)

const (
	minIncidentJobs = 3                // fewer jobs are described one by one
	maxIncidents    = 3                // that the list of jobs shows
	incidentGap     = 10 * time.Minute // between two ticks of one incident, at most
	// incidentAge is how long an incident is shown although all its jobs have succeeded since.
	incidentAge = time.Hour
)

// incidentStatuses lists what an outage does to the ticks of many jobs at once.
var incidentStatuses = []ledger.Status{ledger.StatusMissed, ledger.StatusLost}

// An incident is a period in which several jobs missed ticks, or lost them.
type incident struct {
	bulk.Selection
	ticks []jobTick
}

type jobTick struct {
	job *job
	ledger.TickStatus
}

// isIncidentTick reports whether a tick has the status, and nothing has been done about it. A job
// with WithExactlyOnce runs its ticks again by itself.
func (j *job) isIncidentTick(t ledger.TickStatus, status ledger.Status) bool {
	return t.Status == status && bulk.IsEligible(t) && !t.Rerun && !j.ExactlyOnce && !j.isErased(t)
}

// streaks returns each job's consecutive ticks with a status, by their start. A streak is never
// split, so a long outage is one incident also for hourly jobs.
func (v *snapshot) streaks(status ledger.Status) (all []incident) {
	for _, j := range v.jobs {
		inStreak := false
		for _, t := range j.Ticks {
			counts := j.isIncidentTick(t, status)
			if counts && !inStreak {
				all = append(all, incident{Selection: bulk.Selection{Status: status, To: t.At}})
			}
			if inStreak = counts; counts {
				last := &all[len(all)-1]
				last.From, last.ticks = t.At, append(last.ticks, jobTick{j, t})
			}
		}
	}
	slices.SortFunc(all, func(a, b incident) int { return a.From.Compare(b.From) })
	return all
}

// incidents returns the incidents that the list of jobs shows, newest first.
func (v *snapshot) incidents() (all []incident) {
	for _, status := range incidentStatuses {
		for i, s := range v.streaks(status) {
			if i == 0 || s.From.Sub(all[len(all)-1].To) > incidentGap {
				all = append(all, s)
				continue
			}
			last := &all[len(all)-1]
			if last.ticks = append(last.ticks, s.ticks...); s.To.After(last.To) {
				last.To = s.To
			}
		}
	}
	all = slices.DeleteFunc(all, func(in incident) bool {
		return in.jobs() < minIncidentJobs || v.now.Sub(in.To) > incidentAge &&
			!slices.ContainsFunc(in.ticks, func(t jobTick) bool {
				return slices.ContainsFunc(t.job.failures(), in.Has)
			})
	})
	slices.SortStableFunc(all, func(a, b incident) int { return b.To.Compare(a.To) })
	return all[:min(len(all), maxIncidents)]
}

// jobs counts the jobs of the incident.
func (in incident) jobs() int {
	jobs := make(map[*job]bool)
	for _, t := range in.ticks {
		jobs[t.job] = true
	}
	return len(jobs)
}

// isExplainedBy reports whether the incidents cover all of a job's consecutive failures.
func (j *job) isExplainedBy(incidents []incident) bool {
	return !slices.ContainsFunc(j.failures(), func(t ledger.TickStatus) bool {
		return !slices.ContainsFunc(incidents, func(in incident) bool {
			return in.Covers(t.At) && j.isIncidentTick(t, in.Status)
		})
	})
}

// describeIncident says what happened and, as far as that is recorded, why.
func (v view) describeIncident(in incident) *message {
	counts := make(map[string]int)
	for _, t := range in.ticks {
		if in.Status == ledger.StatusMissed {
			counts[describeCause(t.Cause)]++
		} else {
			counts[v.explain(t.job, t.TickStatus)]++
		}
	}
	causes := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(counts[b]-counts[a], strings.Compare(a, b))
	})
	if len(causes) > 1 {
		for i, cause := range causes {
			causes[i] = count(counts[cause], "tick") + ": " + cause
		}
	}
	return &message{State: statusNames[in.Status], URL: incidentURL(in.Selection),
		What: fmt.Sprintf("%s %v %s %s", count(in.jobs(), "job"), in.Status,
			count(len(in.ticks), "tick"), v.period(in.Selection)), Why: strings.Join(causes, " ")}
}

func describeCause(c ledger.Cause) string {
	return capitalize(cmp.Or(c.Text(), "the cause is not recorded")) + "."
}

func (v view) period(s bulk.Selection) string {
	if s.From.Equal(s.To) {
		return v.at(s.From)
	}
	return "from " + v.formatTime(s.From) + " to " + v.formatTime(s.To)
}

// addProblems describes the incidents and what they do not cover. It returns the jobs that need
// attention.
func (v view) addProblems(x *index) map[*job]bool {
	incidents := v.incidents()
	for _, in := range incidents {
		x.Incidents = append(x.Incidents, v.describeIncident(in))
	}
	unhealthy := make(map[*job]bool)
	var erased []*message
	for _, j := range v.jobs {
		m := v.problem(j)
		if m == nil {
			continue
		}
		unhealthy[j] = true
		switch onlyFailures := m.ofFailures && m.Also == nil; {
		case onlyFailures && j.isErased(j.failures()[0]):
			erased = append(erased, m)
		case !onlyFailures || !j.isExplainedBy(incidents):
			x.Problems.add(m)
		}
	}
	if len(erased) >= minIncidentJobs {
		x.Incidents = append(x.Incidents, &message{State: "unknown",
			What: count(len(erased), "job") + " had ticks that did not succeed, and the nodes have" +
				" lost those records",
			Why: "These ticks cannot be rerun, and other replicas may not show them." +
				" Start a manual run where the work is still needed."})
		return unhealthy
	}
	for _, m := range erased {
		x.Problems.add(m)
	}
	return unhealthy
}
