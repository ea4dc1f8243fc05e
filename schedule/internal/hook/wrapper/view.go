package wrapper

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/gocronx"
	"github.com/quorumlock/quorumlock/schedule/internal/database/source"
	"github.com/quorumlock/quorumlock/schedule/internal/operator/inspect"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/claim"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/slots"
)

const (
	// shownTimes is how many of a job's next times the status page gets.
	shownTimes = 3
	// maxTimesWait is how long the status page waits for gocron to list a job's times.
	maxTimesWait = 100 * time.Millisecond
)

// Inspect returns what package status needs of the Group.
func (g *Group) Inspect(client *redlock.Client) *inspect.Scheduler {
	access := g.config.Access
	return &inspect.Scheduler{View: view{g}, Access: access, Client: client,
		Cache: inspect.NewCache(access.Store, view{g})}
}

// A JobInfo has the fields of schedule.JobInfo that apply to a job of the user's scheduler.
type JobInfo struct {
	Name, Schedule string
	Tags           []string
	Next           time.Time
	Running        bool
}

// Jobs returns the jobs that have ticks, one for each name, sorted by name.
func (g *Group) Jobs() (jobs []JobInfo) {
	for _, name := range (view{g}).LocalNames() {
		j := g.find(name)
		if j == nil {
			continue
		}
		info := JobInfo{Name: name, Tags: slices.Clone(j.bound.Handle.Tags()),
			Schedule: j.bound.Spec.Description(), Running: g.config.Running.Has(name)}
		if next := j.upcoming(); len(next) > 0 {
			info.Next = next[0].UTC()
		}
		jobs = append(jobs, info)
	}
	return jobs
}

// find returns the job of a name in the newest scheduler that has one, or nil. Of several one-time
// jobs, it returns the next, or else the last.
func (g *Group) find(name string) *lockedJob {
	for _, s := range g.all() {
		jobs := s.table.ofName(name)
		slices.SortFunc(jobs, func(a, b *lockedJob) int { return cmp.Compare(a.key().At, b.key().At) })
		for i, j := range jobs {
			if i == len(jobs)-1 || j.hasTicksLeft() {
				return j
			}
		}
	}
	return nil
}

// upcoming returns the job's next times. It asks gocron only if those from the last tick have
// passed, because a scrape calls it for every job.
func (j *lockedJob) upcoming() (next []time.Time) {
	if !j.canRun() {
		return nil
	}
	now := j.localNow()
	times := j.bound.CachedTimes(now)
	if times.Next.IsZero() {
		ctx, cancel := context.WithTimeout(context.Background(), maxTimesWait)
		defer cancel()
		times, _ = gocronx.AwaitDue(ctx, j.bound.Handle.NextRuns, j.localNow)
	}
	for _, at := range times.All {
		if at.After(now) && len(next) < shownTimes {
			next = append(next, at.In(now.Location()))
		}
	}
	return next
}

// A view implements inspect.View and inspect.Replica.
type view struct{ *Group }

func (v view) LocalNames() (names []string) {
	for _, s := range v.all() {
		names = append(names, s.table.allNames()...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (v view) Job(name string) (inspect.Job, bool) {
	j := v.find(name)
	if j == nil {
		return inspect.Job{}, false
	}
	return j.bound.Settings(j.upcoming()), true
}

func (v view) IsOneTime(name string) bool {
	j := v.find(name)
	return j != nil && j.isOneTime()
}

// Why an operator's action cannot work; see OfferRequest and wrappedTask.contextFor.
var (
	errLimitedRuns = errors.New("a job with limited runs takes no manual run or rerun:" +
		" to allow them, remove gocron.WithLimitedRuns")
	errSharedName = errors.New("several one-time jobs have this name, so it is unclear which to" +
		" run: give each its own with gocron.WithName")
	errNoContext = errors.New("the task does not take its context from gocron, so it cannot be" +
		" canceled: wait for its end, or restart the replica that runs it")
)

func (v view) Obstacles(name string) (o inspect.Obstacles) {
	j := v.find(name)
	if j == nil {
		return o
	}
	o.Stopped = !j.scheduler.isActive() || j.contextErr() != nil
	o.OnlyOwnTicks = true
	o.Unaligned = j.unaligned != 0
	o.Unstarted = j.claims.Unstarted(j.bound)
	namesakes := j.scheduler.table.ofName(name)
	isQueued := func(j *lockedJob) bool { return j.claims.IsQueued(j.bound) }
	o.Queued = slices.ContainsFunc(namesakes, isQueued)
	if !slices.ContainsFunc(namesakes, func(j *lockedJob) bool { return !j.LimitedRuns }) {
		o.Trigger = errLimitedRuns
		o.Rerun = errLimitedRuns
	} else if len(namesakes) > 1 {
		o.Trigger = errSharedName
	}
	// Cancel also ends the repeats of a run that it cannot stop.
	obeysCancel := func(j *lockedJob) bool { return j.Task.GetsContext || j.repeats }
	if !slices.ContainsFunc(namesakes, obeysCancel) {
		o.Cancel = errNoContext
	}
	return o
}

func (v view) QuorumFailure(name string) claim.QuorumFailure {
	if j := v.find(name); j != nil {
		return j.bound.QuorumFailure()
	}
	return claim.QuorumFailure{}
}

func (v view) LongestRun(name string) (time.Duration, bool) {
	return v.config.Running.Longest(name)
}

func (v view) MayOverlap(name string) bool { return v.find(name) == nil }
func (v view) SetBackFrom() time.Time      { return v.config.NodeClock.SetBackFrom() }

// These schedulers have no timeouts, checkpoints, slots or source.

func (view) Timeout(string) time.Duration      { return 0 }
func (view) KnowsOwed(string) bool             { return true }
func (view) Slots() slots.Status               { return slots.Status{} }
func (view) SlotWait(string) (time.Time, bool) { return time.Time{}, false }
func (view) Source() source.Status             { return source.Status{} }
func (view) IsRow(string) bool                 { return false }
func (view) SourceWait(string) time.Time       { return time.Time{} }
