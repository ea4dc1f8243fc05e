package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/ledger"
	"github.com/quorumlock/quorumlock/internal/script"
)

// An owedGroup is the jobs that owe ticks for one cause.
type owedGroup []*job

// owedGroups returns the causes for which several jobs owe ticks, the largest group first.
func (v *snapshot) owedGroups() (all []owedGroup) {
	index := make(map[[2]string]int)
	for _, j := range v.jobs {
		if !j.isInArrears(v.now) || j.isPaused() {
			continue
		}
		key := [2]string{j.OwedCause}
		if j.OwedCause == ledger.OwedByRun { // other errors differ only in details, such as a port
			key[1] = j.OwedError
		}
		i, found := index[key]
		if !found {
			i, index[key], all = len(all), len(all), append(all, nil)
		}
		all[i] = append(all[i], j)
	}
	all = slices.DeleteFunc(all, func(g owedGroup) bool { return len(g) < 2 })
	slices.SortStableFunc(all, func(a, b owedGroup) int { return cmp.Compare(len(b), len(a)) })
	return all[:min(len(all), maxProblems)]
}

// addOwedGroups adds one entry for each group, and returns the jobs that these entries cover.
func (v view) addOwedGroups(x *index) map[*job]bool {
	covered := make(map[*job]bool)
	for _, g := range v.owedGroups() {
		total := ledger.Owed{Oldest: g[0].Owed, Cause: g[0].OwedCause}
		sample := g[0]
		for _, j := range g {
			covered[j], total.Ticks = true, total.Ticks+j.OwedTicks
			total.AtLeast = total.AtLeast || j.OwedTicks >= script.MaxCounted
			if sample.OwedError == "" { // only a replica with the job has the database's error
				sample = j
			}
			if j.Owed.Before(total.Oldest) {
				total.Oldest = j.Owed
			}
		}
		x.Incidents = append(x.Incidents, &message{State: "owed",
			What: fmt.Sprintf("%d exactly-once jobs owe %s, since %s%s", len(g), total.Count(),
				v.formatTime(total.Oldest), total.Because()),
			Why: "These ticks will still run. " + v.owedError(sample)})
	}
	return covered
}

// sharesSourceError reports whether a job owes ticks for the error that the entry of the source
// shows. The source and the checkpoints are often in one database, but wrap its error differently.
func (v *snapshot) sharesSourceError(j *job) bool {
	innermost := func(text string) string { return text[strings.LastIndex(text, ": ")+1:] }
	return v.sourceFails() && j.isRow && (j.OwedCause == ledger.OwedBySource ||
		j.OwedCause == ledger.OwedByDatabase && innermost(j.OwedError) == innermost(v.rows.Error))
}
