package status

import (
	"slices"
	"strings"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
	"github.com/quorumlock/quorumlock/schedule/status/internal/command"
)

// This file chooses the one step that the page advises for a problem. "" means that it has none.

// failureRemedy is for a job that has not succeeded since a failure.
func (v view) failureRemedy(j *job) string {
	if t, ok := j.tickToRerun(); ok {
		return otherwise(v.forgetRemedy(j), v.advise(t.Remedy(), command.Rerun))
	}
	return v.forgetRemedy(j)
}

// forgetRemedy is for a job that may have been deleted, so that no success will end its problem.
func (v view) forgetRemedy(j *job) string {
	if j.local {
		return ""
	}
	return v.advise("This replica does not have the job. If it was deleted or renamed, use Forget"+
		" to remove it from the list", command.Forget)
}

// hangRemedy is for a run that takes unusually long.
func (v view) hangRemedy(j *job, run ledger.TickStatus) string {
	if v.stale { // the run may have ended long ago
		return ""
	}
	if j.obstacles.Cancel != nil {
		return "If the job hangs, restart " + runner(run) + ", because its task cannot be canceled."
	}
	return v.advise("If the job hangs, cancel its run", command.Cancel) +
		" If the run goes on, restart " + runner(run) + "."
}

// incidentRemedy is for the ticks of several jobs.
func (v view) incidentRemedy(in incident) string {
	forget := ""
	if !slices.ContainsFunc(in.ticks, func(t jobTick) bool { return t.job.local }) {
		forget = v.advise("This replica has none of these jobs. If they were deleted or renamed, use"+
			" Forget to remove them from the list", command.Forget)
	}
	canStart := func(t jobTick) bool { return t.pruned == 0 && !operate.HasMoved(t.job.JobHistory, t.At) }
	if i := slices.IndexFunc(in.ticks, canStart); i >= 0 {
		return otherwise(forget, v.advise(in.ticks[i].Remedy(), "rerun-all"))
	}
	return forget
}

// otherwise joins the remedy for a special case, which may be "", and the usual one.
func otherwise(special, usual string) string {
	if special == "" {
		return usual
	}
	return special + " Otherwise, " + strings.ToLower(usual[:1]) + usual[1:]
}

// advise ends the sentence of a remedy. If the page has no button for it, it names the command.
func (v view) advise(remedy, subcommand string) string {
	if v.allowControl == nil {
		return remedy + " (command: quorumlock " + subcommand + ")."
	}
	return remedy + "."
}
