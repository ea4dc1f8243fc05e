package status

import (
	"errors"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/internal/safetext"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/bulk"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/operate"
	"github.com/quorumlock/quorumlock/schedule/status/internal/command"
)

var errRetired = errors.New("the job's schedule has ended, and this replica no longer has the job")

// mayRerun reports whether the status of a tick allows a rerun.
func (j *job) mayRerun(t ledger.TickStatus) bool {
	if t.IsUntried() {
		return t.At.Equal(j.Owed)
	}
	recorded := t.Token != 0 || t.Waiting || t.Status == ledger.StatusLost
	stillStored := recorded && !j.IsErased(t)
	checkpointAllows := !j.ExactlyOnce || t.At.Equal(j.Owed)
	return isRerunnable(t) && stillStored && checkpointAllows
}

// rerunObstacle says why no replica would rerun a tick although its status allows that, or is nil.
func (v view) rerunObstacle(j *job, t ledger.TickStatus) error {
	switch {
	case t.Manual:
		return operate.ErrManual
	case j.obstacles.OnlyOwnTicks && operate.HasMoved(j.JobHistory, t.At) &&
		spec.NewStored(j.Schedule, nil).ShowsItsTimes():
		return operate.ErrMoved
	case j.IsMostlyPruned(t):
		return operate.ErrPruned
	case t.EndedWithoutFailure() && !j.local && spec.NewStored(j.Schedule, nil).HasEnded(v.now):
		return errRetired
	}
	return nil
}

// rerunConfirmation asks whether to rerun a tick, or says that it cannot be rerun.
func (v view) rerunConfirmation(j *job, c command.Command) dialog {
	if _, found := j.FindTick(c.At); found == ledger.Undecided {
		return v.failure(c, ledger.ErrUndecided)
	}
	t, found := j.TickAt(c.At)
	if !found {
		return v.failure(c, schedule.ErrUnknownTick)
	}
	if err := v.rerunObstacle(j, t); err != nil {
		return v.failure(c, err)
	}
	name := safetext.Text(j.Name)
	tick := "the tick of " + name + " that was due " + v.at(t.At)
	confirm := &form{URL: v.jobURL(j.Name), Action: c.Action, At: t.At.Format(time.RFC3339Nano)}
	var d dialog
	caution := bulk.Caution(t.Status)
	switch {
	case j.mayRerun(t):
		d, confirm.Label = v.dialog(j.Name, "Rerun "+tick+"?"), "Rerun it"
	case c.Again && c.Token == t.Token && j.MayRunAgain(t):
		d, confirm.Label = v.dialog(j.Name, "Run "+tick+" again?"), "Run it again"
		confirm.Token = t.Token
		caution = "The work is done a second time. If that run fails, so does the tick."
	default:
		d = v.dialog(j.Name, "This tick of "+name+" cannot be rerun")
		d.Facts = []*message{v.describeRun(j, "The tick", t)}
		return d
	}
	d.Facts = []*message{v.describeRun(j, "The tick", t)}
	d.Effects = []string{
		"One replica runs the job with that scheduled time, even if the job is paused.",
		"The new result replaces this one in the history.",
	}
	if caution != "" {
		d.Effects = append(d.Effects, caution)
	}
	d.Form = confirm
	return d
}
