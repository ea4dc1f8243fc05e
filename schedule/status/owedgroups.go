package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
)

// An owedGroup is the jobs that owe ticks for one cause.
type owedGroup []*job

// owedGroups returns the causes for which several jobs owe ticks, the largest group first.
func (v *snapshot) owedGroups() (all []owedGroup) {
	index := make(map[[2]string]int)
	for _, j := range v.jobs {
		if !j.isInArrears(v.now) || j.IsPaused() {
			continue
		}
		key := [2]string{j.OwedCause}
		if j.OwedCause == ledger.OwedByRun { // other errors differ only in details, such as a port
			key[1] = j.OwedError
		}
		i, found := index[key]
		if !found {
			i = len(all)
			index[key] = i
			all = append(all, nil)
		}
		all[i] = append(all[i], j)
	}
	all = slices.DeleteFunc(all, func(g owedGroup) bool { return len(g) < 2 })
	slices.SortStableFunc(all, func(a, b owedGroup) int { return cmp.Compare(len(b), len(a)) })
	return all[:min(len(all), maxProblems)]
}

// addCheckpointWarnings adds one entry for each warning that several jobs share, and counts it for
// those jobs.
func (v view) addCheckpointWarnings(x *index, covered map[*job]int) {
	groups := make(map[string][]*job)
	for _, j := range v.jobs {
		if text := j.CheckpointWarning; text != "" {
			groups[text] = append(groups[text], j)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(groups)) {
		if g := groups[text]; len(g) > 1 {
			x.Incidents = append(x.Incidents, &message{State: "conflict",
				Why:  v.checkpointWarning(g[0]).Why,
				What: count(len(g), "job") + " have unexpected checkpoints, such as " + excerpt(g[0].Name)})
			for _, j := range g {
				covered[j]++
			}
		}
	}
}

// addOwedGroups adds one entry for each cause that several jobs share. It returns how many problems
// of each job these entries cover.
func (v view) addOwedGroups(x *index) map[*job]int {
	covered := make(map[*job]int)
	v.addCheckpointWarnings(x, covered)
	for _, g := range v.owedGroups() {
		total := ledger.Owed{Oldest: g[0].Owed, Cause: g[0].OwedCause}
		sample := g[0]
		for _, j := range g {
			covered[j]++
			total.Ticks += j.OwedTicks
			total.AtLeast = total.AtLeast || j.OwedTicks >= jobscript.MaxCounted
			if sample.OwedError == "" { // only a replica with the job has the database's error
				sample = j
			}
			total.Oldest = clock.Earlier(total.Oldest, j.Owed)
		}
		outlook := "These ticks will still run. "
		if slices.ContainsFunc(g, (*job).isUnattended) {
			outlook = "These ticks run only if a replica has their job. "
		}
		x.Incidents = append(x.Incidents, &message{State: "owed",
			What: fmt.Sprintf("%d exactly-once jobs owe %s, since %s%s", len(g), total.Count(),
				v.formatTime(total.Oldest), total.Because()),
			Why: outlook + v.owedError(sample)})
	}
	return covered
}

// sharesSourceError reports whether a job owes ticks for the error that the entry of the source
// shows. The source and the checkpoints are often in one database, but wrap its error differently.
func (v *snapshot) sharesSourceError(j *job) bool {
	innermost := func(text string) string { return text[strings.LastIndex(text, ": ")+1:] }
	switch {
	case !v.sourceFails():
		return false
	case j.OwedCause == ledger.OwedByDatabase:
		return innermost(j.OwedError) == innermost(v.rows.Error)
	}
	return j.OwedCause == ledger.OwedBySource
}
