package oracle

import (
	"fmt"
	"slices"
	"time"
)

// drawEvents adds what real services have and a comparison cannot: any task, and actions at the
// worst moments. The program ends late enough for the reports.
func (d *drawer) drawEvents() {
	d.Extras = false // a long stop timeout would delay the following action
	d.Repeats = d.oneIn(6)
	for i := range d.jobs {
		d.drawHabits(&d.jobs[i])
	}
	free := d.Start + 5*time.Second
	for range 1 + d.IntN(2) {
		a := d.drawIncident(d.drawMoment(free))
		d.actions = append(d.actions, a)
		free = a.At + a.For + 2*a.Gap + stopTimeout + 5*time.Second
	}
	d.drawCommands(free)
	if d.Limit == 0 && d.oneIn(4) {
		free = d.drawMaintenance(free)
	}
	d.End = free.Truncate(d.Beat) + d.Beat + 2*time.Minute + 48*time.Second
}

func (d *drawer) drawHabits(j *job) {
	j.Lone = d.oneIn(6)
	j.Repeats = d.canRepeat(*j) && d.oneIn(2)
	j.RunsAgain = false
	if d.oneIn(2) {
		j.Signature = pick(d, programContext, programContext, closure, bareClosure, bare,
			withoutCancel, swallowsError)
	}
	if j.Kind == oneTime && !j.AtStart && d.oneIn(3) {
		j.Signature = requestContext
	}
	j.OwnContext = j.OwnContext || j.Signature == programContext
	if d.Limit == 0 || d.Limit == roomyLimit {
		j.Takes = pick(d, j.Takes, 6*time.Second, 26*time.Second)
	}
}

// drawMoment returns a later time: just before a tick, during its claim or its run, or after it.
func (d *drawer) drawMoment(after time.Duration) time.Duration {
	const ms = time.Millisecond
	inClaim := time.Duration(d.IntN(7))*ms + ms/2
	at := after.Truncate(d.Beat) + pick(d, d.Beat-1900*ms, d.Beat-1900*ms, inClaim, 2100*ms, 40700*ms)
	if at < after {
		at += d.Beat
	}
	return at + d.beatsIn(0, 2)
}

func (d *drawer) drawIncident(at time.Duration) action {
	j := pick(d, d.jobs...)
	a := action{At: at, Job: j.Name, Verb: pick(d, deploy, deploy, deploy, exit, crash, stopJobs,
		update, reload, pick(d, edit, remove, runNow))}
	outlastsStop := func(j job) bool {
		return !j.Signature.obeysGocron() && max(j.Takes, j.Overruns) > stopTimeout
	}
	switch {
	case a.Verb == stopJobs && slices.ContainsFunc(d.jobs, outlastsStop):
		a.Verb = deploy // gocron cannot start again after a StopJobs that has timed out
	case a.Verb == edit && j.OwnCron, a.Verb == reload && j.Twin != 0:
		a.Verb = update
	}
	if slices.Contains([]verb{deploy, exit, crash, stopJobs}, a.Verb) {
		a.Job = ""
		a.For = pick(d, 0, 5*time.Second, 5*time.Second, 22*time.Second, d.beatsIn(1, 2)) +
			150*time.Millisecond
		a.Gap = pick(d, 0, 0, 8100*time.Millisecond)
	}
	return a
}

// drawCommands draws what an operator does, up to about the given time.
func (d *drawer) drawCommands(until time.Duration) {
	at := d.beatsIn(1, 4)
	for range d.IntN(3) {
		j := pick(d, d.jobs...)
		if j.Unnamed || j.Local || at > until+d.Beat {
			continue
		}
		c := action{At: at + pick(d, 4300*time.Millisecond, 46300*time.Millisecond), Job: j.Name,
			Verb: pick(d, pause, trigger, rerun, cancelRun)}
		if c.Verb == pause {
			c.For = d.beatsIn(1, 2)
		}
		d.commands = append(d.commands, c)
		at += c.For + d.beatsIn(2, 3)
	}
}

// drawMaintenance adds what would hardly ever meet by chance: an interval whose ticks are due after
// their At, a downtime over one or two of them, and a pause over either time. It takes and returns
// the time from which no action is in progress.
func (d *drawer) drawMaintenance(free time.Duration) time.Duration {
	const ms = time.Millisecond
	j := job{Name: fmt.Sprint("job", len(d.jobs)), Kind: pick(d, duration, atEvery), Every: 2 * d.Beat,
		StartAt: d.Beat, StartPast: true, Signature: withContext, Result: succeeds, Takes: ms}
	d.jobs = append(d.jobs, j)
	for _, c := range d.commands {
		free = max(free, c.At+c.For+grace)
	}
	first := (free + 5*time.Second + j.Every).Truncate(j.Every) + j.StartAt
	last := first + pick(d, 0, j.Every)
	down, back := first-1900*ms, last+pick(d, 3250*ms, 3250*ms, 38250*ms)
	d.actions = append(d.actions, action{At: down, Verb: deploy, For: back - down})
	d.commands = append(d.commands, action{At: last - pick(d, 0, d.Beat) - 4300*ms, Verb: pause,
		Job: j.Name, For: 10 * time.Second})
	return back + stopTimeout
}
