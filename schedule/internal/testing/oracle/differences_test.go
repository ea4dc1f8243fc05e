package oracle

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
)

// A difference is a way in which NewScheduler may deviate from plain gocron. If it can, it adapts
// the program that plain gocron gets, so that the comparison stays exact. Any function may be nil.
type difference struct {
	title string

	adaptScheduler func(*trial, *program)
	adaptJob       func(*trial, *job)
	expect         func(*trial, job, event, span) span
	explains       func(*trial, job, notice) bool
}

var differences = []difference{
	{title: "Intervals are aligned.", adaptJob: align, expect: expectOneRunPerInterval},
	{title: "Runs of one name share a lock.", adaptJob: exclude, expect: expectWaitingReminder,
		explains: isOverlap},
	{title: "Ticks do not pile up.", expect: expectNoBacklog},
	{title: "Each replica has its own start.", expect: expectStarts, explains: isLongWait},
	{title: "Limits count for each replica.", adaptScheduler: multiplyLimit, adaptJob: multiplyRuns,
		expect: expectOwnCounts, explains: isOwnLimit},
	{title: "Finished jobs are removed.", expect: expectRemoval, explains: isSpent},
	{title: "Monitors see skips.", expect: expectSkips},
	{title: "Lost work is reported.", explains: isFailure},
	{title: "A job whose context has ended gets a warning.", explains: isEndedContext},
	{title: "A one-time job that Shutdown drops gets a warning.", explains: isDropped},
	{title: "Some jobs are refused.", adaptJob: markRefused, explains: isRefusal},
}

var anyNumber = span{0, math.MaxInt}

func align(t *trial, j *job) {
	j.aligned = t.aligns(*j)
	j.startsByRunNow = j.AtStart && j.isInterval()
}

// expectOneRunPerInterval covers an interval with a start time that gets another length. The nodes
// allow one run between two of its multiples, and the old schedule may have had that run.
// Under a tight limit, another job can then get its slot.
func expectOneRunPerInterval(t *trial, j job, e event, want span) span {
	for _, a := range t.actions {
		edited := t.job(a.Job)
		costsRun := a.Verb == edit && edited.isInterval() && edited.StartAt != 0 && e.window > a.At
		if costsRun && (edited.Name == j.Name || t.isCrowded(gocron.LimitModeReschedule)) {
			return anyNumber
		}
	}
	return want
}

func exclude(t *trial, j *job) { j.exclusive = j.Overruns > 0 && t.singletonMode(*j) == 0 }

// expectWaitingReminder covers the only time of a one-time job, which waits for a manual run.
func expectWaitingReminder(t *trial, j job, e event, want span) span {
	hasManualRun := j.AtStart || t.does(j, runNow)
	if j.Kind == oneTime && j.Overruns > 0 && hasManualRun && e.window >= slices.Max(j.Times) {
		return anyNumber
	}
	return want
}

func isOverlap(t *trial, j job, n notice) bool {
	sharesName := j.Twin != 0 && t.startsIn(j, n.at.Truncate(t.Window))
	return sharesName || (strings.HasSuffix(n.warning, " skipped") && j.Overruns > 0)
}

// hasBacklog reports whether a waiting singleton has a long run at the given time.
func (t *trial) hasBacklog(j job, at time.Duration) bool {
	waits := t.singletonMode(j) == gocron.LimitModeWait && t.Limit == 0
	return waits && slices.ContainsFunc(t.want.runsOf(j), func(r run) bool {
		return r.start < at && at <= r.end
	})
}

// expectNoBacklog allows one run in place of all those that have waited for a long run. That
// one also survives an Update, in which gocron drops them all.
func expectNoBacklog(t *trial, j job, e event, want span) span {
	if e.class != ofRun || !t.hasBacklog(j, e.window) {
		return want
	}
	want.least = min(want.least, 1)
	for _, a := range t.actionsOn(j, update) {
		if a.At.Truncate(t.Window) == e.window {
			want.most++
		}
	}
	return want
}

// startsIn reports whether gocron starts a job anew in the given window.
func (t *trial) startsIn(j job, window time.Duration) bool {
	starts := append(t.actionsOn(j, add, update, edit, stopJobs, deploy), action{At: t.Start})
	return slices.ContainsFunc(starts, func(a action) bool {
		return (a.At + a.For).Truncate(t.Window) == window
	})
}

func expectStarts(t *trial, j job, e event, want span) span {
	if e.class != ofRun || !j.runsAtStart() || !t.startsIn(j, e.window) {
		return want
	}
	want.most *= t.replicas
	if j.Kind == immediate || j.Runs > 0 { // these take turns, and the others can be skipped
		want.least *= t.replicas
	}
	return want
}

func isLongWait(t *trial, j job, n notice) bool {
	endsAtStopTime := j.StopAt != 0 && n.isOfUnstartedRuns()
	waits := strings.HasSuffix(n.warning, "is still waiting") || endsAtStopTime
	hasManualRun := j.runsAtStart() || (endsAtStopTime && t.does(j, runNow))
	return hasManualRun && j.Overruns > 0 && waits
}

func multiplyLimit(t *trial, p *program) { p.Limit *= uint(t.replicas) }

func multiplyRuns(t *trial, j *job) {
	j.Runs *= uint(t.replicas)
	if j.Runs > 0 && j.runsAtStart() { // expectStarts adds the first runs of the other replicas
		j.Runs -= uint(t.replicas - 1)
	}
}

// expectOwnCounts leaves open what depends on which replica has used up its runs.
func expectOwnCounts(t *trial, j job, e event, want span) span {
	if j.Runs == 0 || t.replicas == 1 {
		return want
	}
	startsAgain := j.AtStart && t.does(j, stopJobs)
	skipsStart := j.AtStart && j.SkipsBeat > 0
	if e.class == ofList || startsAgain || skipsStart || t.does(j, runNow) {
		return anyNumber
	}
	return want
}

func expectRemoval(t *trial, j job, e event, want span) span {
	if since, ok := t.want.spent[j.Name]; ok && e.window >= since {
		return anyNumber
	}
	isOver := j.Kind == immediate || t.does(j, cancelContext)
	needsJob := e.class == ofList || e.class == ofSkip
	if needsJob && j.isOneTime() && isOver {
		return anyNumber
	}
	// The handle of a finished job knows neither its count of runs, nor of a later removal.
	isForgotten := j.Runs > 0 || t.does(j, remove, removeByTag)
	if j.Kind == immediate && isForgotten && t.does(j, runNow) {
		return anyNumber
	}
	if strings.HasPrefix(e.text, "RunNow returns") && j.isOneTime() && t.runsNowInVain(j) {
		return anyNumber
	}
	for _, a := range t.actionsOn(j, stopJobs) {
		if j.Kind == immediate && (a.At+a.For).Truncate(t.Window) == e.window {
			return span{} // gocron runs the job again at each Start
		}
	}
	return want
}

// runsNowInVain reports whether RunNow is called after a job's stop time, or the end of its
// context. gocron ignores such a call in silence.
func (t *trial) runsNowInVain(j job) bool {
	return slices.ContainsFunc(t.actionsOn(j, runNow), func(a action) bool {
		isStopped := j.StopAt != 0 && j.StopAt < a.At
		isCanceled := j.OwnContext && t.does(j, cancelContext)
		return isStopped || isCanceled
	})
}

func isSpent(t *trial, j job, n notice) bool {
	_, spent := t.want.spent[j.Name]
	isOver := spent || t.runsNowInVain(j)
	return isOver && n.isOfUnstartedRuns()
}

func expectSkips(t *trial, j job, e event, want span) span {
	canSkip := t.replicas > 1 || j.Overruns > 0
	if e.class == ofSkip && canSkip {
		return anyNumber
	}
	return want
}

// isOwnLimit accepts the warning that NewJob gives for a recurring job with a limit of runs.
func isOwnLimit(_ *trial, j job, n notice) bool {
	return j.Runs > 0 && !j.isOneTime() && !j.Local &&
		strings.Contains(n.warning, "WithLimitedRuns counts on each replica")
}

// isFailure accepts the line of a failed run. The audit counts those, and judges the reports.
func isFailure(_ *trial, _ job, n notice) bool { return n.level == slog.LevelError }

// isEndedContext accepts the warning of a job whose context ended exactly three minutes earlier,
// if the job had ticks left then, and the program still relies on it. A local job gets no warning.
func isEndedContext(t *trial, j job, n notice) bool {
	since := period{n.at - 3*time.Minute, n.at}
	endsContext := func(a action) bool { return a.At == since.start }
	hasEnded := j.OwnContext && slices.ContainsFunc(t.actionsOn(j, cancelContext), endsContext)
	wasOver := j.Kind == immediate || (j.Kind == oneTime && slices.Max(j.Times) <= since.start)
	return strings.Contains(n.warning, "the job's context has ended") &&
		hasEnded && !wasOver && !j.Local && t.keeps(j, since)
}

// keeps reports whether the program has the same job throughout a period, and runs it at the end.
func (t *trial) keeps(j job, during period) bool {
	removes := func(a action) bool { return a.At < during.end }
	replaces := func(a action) bool { return during.has(a.At) }
	stops := func(a action) bool { return period{a.At, a.At + a.For}.has(during.end) }
	return !slices.ContainsFunc(t.actionsOn(j, remove, removeByTag), removes) &&
		!slices.ContainsFunc(t.actionsOn(j, update, edit, deploy), replaces) &&
		!slices.ContainsFunc(t.actionsOn(j, stopJobs), stops)
}

// isDropped accepts the warning of a one-time job that was added or updated after Start, if Shutdown
// comes before its last time.
func isDropped(t *trial, j job, n notice) bool {
	if n.warning != "schedule: one-time job dropped" || j.Kind != oneTime || j.Local {
		return false
	}
	isEarlier := func(a action) bool { return a.At <= n.at }
	wasChanged := slices.ContainsFunc(t.actionsOn(j, add, update, edit, reload), isEarlier)
	if slices.ContainsFunc(t.actionsOn(j, edit), isEarlier) {
		j = j.edited(t.Beat)
	}
	isUnderWay := func(a action) bool {
		lastShutdown := a.At + time.Duration(t.replicas-1)*a.Gap
		return isEarlier(a) && n.at <= lastShutdown+stopTimeout
	}
	isShutdown := n.at >= t.End || slices.ContainsFunc(t.actionsOn(j, deploy), isUnderWay)
	return wasChanged && isShutdown && max(slices.Max(j.Times), j.Twin) > n.at
}

func (j job) isRefused() bool {
	countsFromStart := j.Stride > 1 && j.StartAt == 0
	return j.Kind == random || j.FromCompletion || j.StartGrace || j.OwnLocker || countsFromStart
}

func markRefused(_ *trial, j *job) { j.refused = j.isRefused() }

func isRefusal(_ *trial, j job, n notice) bool {
	return j.isRefused() && strings.Contains(n.warning, "refused")
}
