package ticksim

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/logtest"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule"
	"github.com/quorumlock/quorumlock/schedule/internal/tick/recovery"
)

// A progressChecker requires one complete run of each tick of a mix. Neither a report nor a skip
// replaces that run.
type progressChecker struct {
	*cluster
	due    []time.Time
	starts startRuns
	flaps  []seeded.Flap // set when the faults have ended

	warnings logtest.Buffer // of all replicas

	mu         sync.Mutex // guards the fields below
	tasks      map[tickID][]mixedTask
	reports    map[tickID]int // to a Locker's WithMissed
	losses     []*recovery.Report
	answers    map[tickID][]hookAnswer
	committers map[tickID]string    // the last replica whose commit of a run has reached a node
	records    map[tickID]records   // what those commits have left on the nodes
	replaced   map[string]time.Time // when the deploy began to stop each replica
	errs       []string
}

// records has, for each node, the replica whose commit of a tick the node has accepted last.
type records map[*fakenode.Node]string

// A mixedTask is one call of a job's function.
type mixedTask struct {
	by    string
	at    time.Time
	began bool // its context was live at the start
	done  bool // and until the end
}

// A hookAnswer is what a Locker or an Elector has told gocron, or why a Scheduler skipped a tick.
type hookAnswer struct {
	by      string
	err     error
	stopped bool // gocron was shut down while it waited
}

func (a hookAnswer) String() string { return fmt.Sprintf("%s: %v;", a.by, a.err) }

const (
	// maxHalfCommits is the number of claims with which a replica begins a burst.
	maxHalfCommits = 8
	// maxListedErrors keeps a failure with hundreds of jobs readable. The trace has all errors.
	maxListedErrors = 5
)

func newProgressChecker(cl *cluster, due []time.Time) *progressChecker {
	return &progressChecker{cluster: cl, due: due, tasks: make(map[tickID][]mixedTask),
		answers: make(map[tickID][]hookAnswer), committers: make(map[tickID]string),
		replaced: make(map[string]time.Time), reports: make(map[tickID]int),
		records: make(map[tickID]records)}
}

// Errorf records a violation.
func (c *progressChecker) Errorf(format string, args ...any) {
	c.trace.Printf("checker", format, args...)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.errs) < maxListedErrors {
		c.errs = append(c.errs, fmt.Sprintf(format, args...))
	}
}

func (c *progressChecker) onTask(tick schedule.Tick, task mixedTask) {
	c.trace.Printf(task.by, "task of %v ends: %+v", idOf(tick), task)
	if tick.Manual {
		c.starts.onTask(task.by, tick.Job)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.tasks[idOf(tick)] = append(c.tasks[idOf(tick)], task)
}

func (c *progressChecker) onAnswer(tick schedule.Tick, a hookAnswer) {
	if tick.Manual {
		c.starts.onAnswer(tick.Job, a)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.answers[idOf(tick)] = append(c.answers[idOf(tick)], a)
}

func (c *progressChecker) onReplaced(replica string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replaced[replica] = time.Now()
}

func (c *progressChecker) onExecuted(e fakenode.Executed) {
	c.trace.Command(e)
	if e.Script != "commit" || e.Reply != "+" || !(commit{e.Args[3], e.Args[6], 0}).isRun() {
		return
	}
	at, _ := strconv.ParseInt(e.Args[5], 10, 64)
	c.onCommit(tickID{strings.TrimPrefix(e.Args[0], "ql:job:"), at}, e.Node, vote.Identity(e.Args[3]))
}

func (c *progressChecker) onCommit(id tickID, node *fakenode.Node, replica string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.committers[id] = replica
	if c.records[id] == nil {
		c.records[id] = make(records)
	}
	c.records[id][node] = replica
}

// notRun returns the ticks that have not run so far.
func (c *progressChecker) notRun() (ticks []tickID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, job := range c.mix.jobNames() {
		for _, at := range c.due {
			if id := (tickID{job, at.UnixMilli()}); !c.isDone(id) {
				ticks = append(ticks, id)
			}
		}
	}
	return ticks
}

// lacksReport reports whether the task of a tick began with a canceled context, and no replica has
// reported the tick yet.
func (c *progressChecker) lacksReport() bool {
	notRun := c.notRun()
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(notRun, func(id tickID) bool {
		return len(c.tasks[id]) > 0 && !c.tasks[id][0].began && !c.isLossReported(id)
	})
}

// isDone reports whether a task has done the work of a tick.
func (c *progressChecker) isDone(id tickID) bool {
	return slices.ContainsFunc(c.tasks[id], func(task mixedTask) bool { return task.done })
}

// check returns all violations. The replicas must have stopped.
func (c *progressChecker) check() []string {
	notRun := c.notRun()
	c.counts.due.Add(int64(c.mix.Jobs * len(c.due)))
	c.counts.missed.Add(int64(len(notRun)))
	c.checkAtMostOnce()
	c.checkStarts()
	used := make(map[*excuse]int)
	for _, id := range notRun {
		why := c.excuseFor(id)
		if why == nil || c.isUsedUp(why, used[why]) {
			c.Errorf("%v did not run (%d in all) %v %+v", id, len(notRun), c.answers[id], c.tasks[id])
			continue
		}
		used[why]++
		c.counts.excuse(why)
	}
	for why := range used {
		c.counts.excuseSeed(why, c.seed)
	}
	return c.errs
}

// checkAtMostOnce checks that no tick has started twice, was reported twice, or was both done and
// reported.
func (c *progressChecker) checkAtMostOnce() {
	for id, tasks := range c.tasks {
		if len(tasks) > 1 {
			c.Errorf("%v started %d times: %+v", id, len(tasks), tasks)
		}
	}
	for id, n := range c.reports {
		if n > 1 || c.isDone(id) {
			c.Errorf("%v was reported %d times, and has the tasks %+v", id, n, c.tasks[id])
		}
	}
}

// isUsedUp reports whether an excuse has covered as many ticks as one such race can cost.
func (c *progressChecker) isUsedUp(why *excuse, ticks int) bool {
	switch why {
	case halfCommit:
		return ticks == maxHalfCommits
	case undecidedForASecond:
		return ticks == c.mix.Jobs
	}
	return false
}

// excuseFor returns why the work of a tick may be undone, or nil.
func (c *progressChecker) excuseFor(id tickID) *excuse {
	switch {
	case len(c.tasks[id]) > 0:
		return c.excuseForCanceled(id, c.tasks[id][0])
	case c.metStartRun(id):
		return metStartRun
	case c.isAllStopped(id):
		return allStopped
	case c.isHalfCommit(id):
		return halfCommit
	case c.hasTwoHalfCommits(id):
		return twoHalfCommits
	case c.stayedUndecided(id):
		return undecidedForASecond
	}
	return nil
}

// excuseForCanceled returns why the context of a task may have ended, or nil. The Shutdown of a
// gocron scheduler cancels its tasks at once, whereas a Scheduler lets them finish.
func (c *progressChecker) excuseForCanceled(id tickID, task mixedTask) *excuse {
	switch {
	case !c.mix.Use.hasOwnGocron() || !c.wasReplacedDuring(task.by, id):
		return nil
	case c.mix.Use == useNewScheduler && !c.isLossReported(id):
		return nil
	case task.began:
		return stoppedInTask
	case c.mix.Use == useNewScheduler:
		return stoppedInCommit
	case c.warnedOfCanceledStart(task.by, id):
		return stoppedInMark
	}
	return nil
}

// warnedOfCanceledStart reports whether a leader has logged that it started a tick's task with a
// canceled context. Its mark was on the way when Shutdown came, so no other replica can start it.
func (c *progressChecker) warnedOfCanceledStart(replica string, id tickID) bool {
	since := time.UnixMilli(id.at).UTC().Format("since=2006-01-02T15:04:05.")
	return slices.ContainsFunc(c.warnings.Lines("starts with a canceled context"),
		func(line string) bool {
			return strings.Contains(line, "replica="+replica+" ") && strings.Contains(line, since)
		})
}

// isAllStopped reports whether the deploy stopped each Locker that had the tick, while it waited for
// slow or failing nodes. gocron does not fire that tick on the new replicas.
func (c *progressChecker) isAllStopped(id tickID) bool {
	m, answers := c.mix, c.answers[id]
	return m.Use == useNewScheduler && m.isSlowOrFailing() && len(answers) > 0 &&
		!slices.ContainsFunc(answers, func(a hookAnswer) bool {
			return a.err == nil || !a.stopped || !c.wasReplacedDuring(a.by, id)
		})
}

// stayedUndecided reports whether a tick had no winner when its Grace of one second ended, beside a
// failing node. Three or more replicas can keep splitting the votes, as often with the seeds 600932
// and 601762.
func (c *progressChecker) stayedUndecided(id tickID) bool {
	answers := c.answers[id]
	isDecided := func(a hookAnswer) bool { return !errors.Is(a.err, schedule.ErrTickUndecided) }
	return c.mix.isQuickBesideFault() && len(answers) >= 3 &&
		!slices.ContainsFunc(answers, isDecided)
}

// isHalfCommit reports whether a node failed after the tick was due, and the deploy stopped the
// replica that was committing it. The other replicas cannot rule out that it has a majority.
func (c *progressChecker) isHalfCommit(id tickID) bool {
	m := c.mix
	if m.Use == useExactlyOnce || !c.wasReplacedDuring(c.committers[id], id) {
		return false
	}
	switch m.Fault {
	case seeded.Down, seeded.CutOff, seeded.Restarts:
		return id.at == c.start.UnixMilli() && m.Onset > -m.MaxSkew
	}
	return false
}

// hasTwoHalfCommits reports whether the nodes are left with the commits of two replicas, and a node
// was cut off twice during the tick's Grace. Without that node, neither replica can rule out that
// the other has a majority. The seed 110 can do that.
func (c *progressChecker) hasTwoHalfCommits(id tickID) bool {
	end := id.time().Add(min(c.mix.Every, grace))
	failures := 0
	for _, flap := range c.flaps {
		if flap.To.After(id.time()) && flap.From.Before(end) {
			failures++
		}
	}
	owners := slices.Compact(slices.Sorted(maps.Values(c.records[id])))
	return failures >= 2 && len(owners) >= 2
}

// wasReplacedDuring reports whether the deploy stopped a replica before the tick's Grace ended.
func (c *progressChecker) wasReplacedDuring(replica string, id tickID) bool {
	at, ok := c.replaced[replica]
	return ok && at.Before(time.UnixMilli(id.at).Add(min(c.mix.Every, grace)))
}
