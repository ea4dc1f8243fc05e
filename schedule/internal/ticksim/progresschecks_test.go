package ticksim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule"
)

// A progressChecker requires one run of each tick of a mix. Neither a report nor a skip replaces
// that run.
type progressChecker struct {
	*cluster
	due []time.Time

	mu         sync.Mutex // guards the fields below
	runs       map[tickID]int
	answers    map[tickID][]hookAnswer
	committers map[tickID]string    // the last replica whose commit of a run has reached a node
	replaced   map[string]time.Time // when the deploy began to stop each replica
	errs       []string
}

// A hookAnswer is what a Locker or an Elector has told gocron.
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
	return &progressChecker{cluster: cl, due: due, runs: make(map[tickID]int),
		answers: make(map[tickID][]hookAnswer), committers: make(map[tickID]string),
		replaced: make(map[string]time.Time)}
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

func (c *progressChecker) onRun(replica string, tick schedule.Tick) {
	c.trace.Printf(replica, "runs %v", idOf(tick))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runs[idOf(tick)]++
}

func (c *progressChecker) onAnswer(tick schedule.Tick, a hookAnswer) {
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
	c.mu.Lock()
	defer c.mu.Unlock()
	c.committers[tickID{strings.TrimPrefix(e.Args[0], "ql:job:"), at}] = vote.Identity(e.Args[3])
}

// notRun returns the ticks that have not run so far.
func (c *progressChecker) notRun() (ticks []tickID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, job := range c.mix.jobNames() {
		for _, at := range c.due {
			if id := (tickID{job, at.UnixMilli()}); c.runs[id] == 0 {
				ticks = append(ticks, id)
			}
		}
	}
	return ticks
}

// check returns all violations. The replicas must have stopped.
func (c *progressChecker) check() []string {
	notRun := c.notRun()
	c.counts.due.Add(int64(c.mix.Jobs * len(c.due)))
	c.counts.missed.Add(int64(len(notRun)))
	for id, n := range c.runs {
		if n > 1 {
			c.Errorf("%v ran %d times", id, n)
		}
	}
	halfCommits := 0
	for _, id := range notRun {
		switch {
		case c.isAllStopped(id):
			c.counts.excuse(allStopped)
		case c.isHalfCommit(id) && halfCommits < maxHalfCommits:
			halfCommits++
			c.counts.excuse(halfCommit)
		default:
			c.Errorf("%v did not run (%d in all) %v", id, len(notRun), c.answers[id])
		}
	}
	if len(notRun) > 0 && c.errs == nil {
		c.counts.excusedSimulations.Add(1)
	}
	return c.errs
}

// isAllStopped reports whether the deploy stopped each Locker that had the tick, while it waited for
// slow or failing nodes. gocron does not fire that tick on the new replicas.
func (c *progressChecker) isAllStopped(id tickID) bool {
	m, answers := c.mix, c.answers[id]
	slowOrFailing := m.Round() > 50*time.Millisecond || m.Fault != seeded.NoFault
	return m.Use == useLocker && slowOrFailing && len(answers) > 0 &&
		!slices.ContainsFunc(answers, func(a hookAnswer) bool {
			return a.err == nil || !a.stopped || !c.wasReplacedDuring(a.by, id)
		})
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

// wasReplacedDuring reports whether the deploy stopped a replica before the tick's Grace ended.
func (c *progressChecker) wasReplacedDuring(replica string, id tickID) bool {
	at, ok := c.replaced[replica]
	return ok && at.Before(time.UnixMilli(id.at).Add(min(c.mix.Every, grace)))
}
