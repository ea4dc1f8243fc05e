package ticksim

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

// A checker records what happens in a simulation, and checks it against the guarantees.
type checker struct {
	*cluster
	record ticktest.Record

	mu            sync.Mutex // guards the fields below
	processes     map[string]*process
	ticks         map[tickID]*tickLog
	blockedBy     map[lockRequest]string // the holder of the run lock at the last failed request
	nodeFaults    []fault                // when a node was down or in quarantine
	errs          []string
	noRunCommits  map[noRunCommit][]tickID
	lastRun       map[string]*attempt // by job; only runs that take the run lock
	registrations []*registration
	samples       map[string][]sample // by job
}

type tickID struct {
	job string
	at  int64 // the scheduled time, in Unix ms
}

func idOf(tick schedule.Tick) tickID { return tickID{tick.Job, tick.At.UnixMilli()} }

func (id tickID) String() string {
	return id.job + " at " + time.UnixMilli(id.at).UTC().Format(time.DateTime)
}

// A tickLog holds everything that the nodes and replicas did with one tick.
type tickLog struct {
	commits     map[commit]uint64 // the nodes that stored each commit, one bit per node
	commitTimes map[commit]time.Time
	holder      string // the owner token of the run lock that caused a skip
	reasons     map[string]int

	runs        []*attempt
	resultNodes uint64    // the first nodes, up to a majority, that stored a run result
	resultAt    time.Time // when the last of those nodes stored it
	reports     []string  // "miss" or "lost", for each call of Observer.Missed
	reportedAt  time.Time // of the last report
	reportedBy  *process  // of the last report
}

func (h *tickLog) String() string {
	var commits []string
	for cm, nodes := range h.commits {
		commits = append(commits, fmt.Sprintf("%s %s by %s on %b",
			h.commitTimes[cm].UTC().Format("15:04:05.000"), cm.state,
			quorum.Identity(cm.owner), nodes))
	}
	slices.Sort(commits)
	return fmt.Sprintf("commits %q, runs %v, result on nodes %b, reports %v, skip reasons %v",
		commits, h.runs, h.resultNodes,
		h.reports, h.reasons)
}

// A commit is a decision about a tick that a replica stored on a node.
type commit struct{ owner, state string }

// isRun reports whether the commit says that its owner runs the tick.
func (cm commit) isRun() bool {
	return cm.state != "skip" && cm.state != "miss" && cm.state != "lost"
}

func newChecker(cl *cluster) *checker {
	return &checker{cluster: cl, processes: make(map[string]*process),
		ticks: make(map[tickID]*tickLog), blockedBy: make(map[lockRequest]string),
		noRunCommits: make(map[noRunCommit][]tickID), lastRun: make(map[string]*attempt),
		samples: make(map[string][]sample)}
}

func (c *checker) addProcess(p *process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.processes[p.name] = p
}

// logOf returns the log of a tick. The caller must hold c.mu.
func (c *checker) logOf(id tickID) *tickLog {
	h := c.ticks[id]
	if h == nil {
		h = &tickLog{commits: make(map[commit]uint64), commitTimes: make(map[commit]time.Time),
			reasons: make(map[string]int)}
		c.ticks[id] = h
	}
	return h
}

// onExecuted is called for each command that node i has executed. It records commits, run results
// and failed requests for run locks.
func (c *checker) onExecuted(i int, e fakenode.Executed) {
	switch {
	case e.Script == "acquire":
		c.onAcquire(e)
		return
	case e.Script == "claim":
		c.onClaim(e)
		return
	case e.Script == "note":
		c.onResultWrite(i, e)
		return
	case e.Script != "commit" || e.Reply != "+":
		return
	}
	job := strings.TrimPrefix(e.Args[0], "ql:job:")
	cm := commit{e.Args[2], e.Args[5]}
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []tickID
	for tick := range strings.FieldsSeq(e.Args[4]) {
		at, _ := strconv.ParseInt(tick, 10, 64)
		h := c.logOf(tickID{job, at})
		ids = append(ids, tickID{job, at})
		h.commits[cm] |= 1 << i
		h.commitTimes[cm] = time.Now()
		if cm.state == "skip" {
			h.holder = c.blockedBy[lockRequest{job, quorum.Identity(cm.owner)}]
		}
	}
	if !cm.isRun() {
		c.noRunCommits[noRunCommit{quorum.Identity(cm.owner), cm.state, ids[len(ids)-1], len(ids)}] = ids
	}
}

// A lockRequest identifies a process that asks for the run lock of a job.
type lockRequest struct{ job, process string }

// onAcquire records which holder blocked a request for a run lock. One script call can acquire
// several locks; their keys and owner tokens are among the arguments.
func (c *checker) onAcquire(e fakenode.Executed) {
	isToken := func(arg string) bool { return strings.HasPrefix(arg, "ql1:") }
	for _, key := range e.Args {
		job, ok := strings.CutPrefix(key, "ql:run:")
		holder, held := e.Node.Get(key)
		if !ok || !held || slices.Contains(e.Args, holder) {
			continue
		}
		by := e.Args[slices.IndexFunc(e.Args, isToken)]
		c.mu.Lock()
		c.blockedBy[lockRequest{job, quorum.Identity(by)}] = holder
		c.mu.Unlock()
	}
}

// onMajority reports whether a majority of the nodes stored a commit.
func (h *tickLog) onMajority(cm commit, nodes int) bool {
	return bits.OnesCount64(h.commits[cm]) >= quorum.Majority(nodes)
}

// onSkipped is Observer.Skipped. It records why a replica did not run a tick.
func (c *checker) onSkipped(e schedule.TickEvent) {
	reason := "other: " + e.Err.Error()
	for _, err := range []error{schedule.ErrTickTaken, schedule.ErrTickUndecided,
		schedule.ErrTickTooEarly, schedule.ErrTickTooLate} {
		if errors.Is(e.Err, err) {
			reason = err.Error()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logOf(idOf(e.Tick)).reasons[reason]++
}

// startNodeFault records that node i is faulty from now until done is called.
func (c *checker) startNodeFault(i int, restarts bool) (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := len(c.nodeFaults)
	c.nodeFaults = append(c.nodeFaults, fault{from: time.Now(), what: fmt.Sprint("node ", i)})
	if restarts {
		c.nodeFaults[at].restarts = 1 << i
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.nodeFaults[at].to = time.Now()
	}
}

// Helper implements ticktest.TB.
func (c *checker) Helper() {}

// Errorf records a violation. The caller must hold c.mu.
func (c *checker) Errorf(format string, args ...any) {
	c.errs = append(c.errs, fmt.Sprintf(format, args...))
}

// checkTicks checks every tick that was due, and returns all violations.
func (c *checker) checkTicks(to time.Time) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.record.Ordered(c)
	due, missed := 0, 0
	for _, j := range c.jobs() {
		all := j.due(c.from, to)
		c.checkOnlyDueTicksRan(j, all)
		due += len(all)
		for _, at := range all {
			c.checkReported(j, tickID{j.name, at.UnixMilli()})
		}
		for _, at := range c.record.Missed(j.name, all) {
			missed++
			c.checkMissed(tickID{j.name, at.UnixMilli()})
		}
	}
	c.counts.due.Add(int64(due))
	c.counts.missed.Add(int64(missed))
	c.counts.ran.Add(int64(len(c.record.Runs(""))))
	return c.errs
}

// checkOnlyDueTicksRan checks that every run within the checked period belongs to a due tick.
func (c *checker) checkOnlyDueTicksRan(j jobConfig, due []time.Time) {
	for _, run := range c.record.Runs(j.name) {
		if run.At.After(c.from) && !run.At.After(due[len(due)-1]) &&
			!slices.ContainsFunc(due, run.At.Equal) {
			c.Errorf("ran at a time that was not due: %v", run)
		}
	}
}
