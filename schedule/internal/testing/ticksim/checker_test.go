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

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/ticktest"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/schedule"
)

// A checker records what happens in a simulation, and checks it against the guarantees.
type checker struct {
	*cluster
	record ticktest.Record

	mu             sync.Mutex // guards the fields below
	processes      map[string]*process
	ticks          map[tickID]*tickLog
	blockedBy      map[lockRequest]string // the holder of the run lock at the last failed request
	nodeFaults     []fault                // when a node was down or in quarantine
	errs           []string
	noRunCommits   map[noRunCommit][]*tickLog
	lastRun        map[string]*attempt // by job; only runs that take the run lock
	registrations  []*registration
	samples        map[string][]sample // by job
	droppedCommits map[string][]fault  // by job
	interruptions  []interruption
	refusals       []refusal
	warnings       map[string][]warning // of removed ticks, by job

	runs          map[string][]*attempt       // by job, in the order of their starts
	maxToken      map[string]uint64           // by job: the largest token of a run
	startedBefore map[tokenID]uint64          // maxToken at the first commit with this token
	actions       map[string][]*action        // by job, in the order of their calls
	calls         int                         // the number of actions
	dataLosses    []time.Time                 // when a node restarted empty
	requestClaims map[lockRequest][]time.Time // when a process claimed a manual run or a rerun
	claimedAt     map[string]time.Time        // by owner token; only if there is an operator
}

// A tokenID identifies a fencing token of a job.
type tokenID struct {
	job   string
	token uint64
}

type tickID struct {
	job string
	at  int64 // the scheduled time, in Unix ms
}

func idOf(tick schedule.Tick) tickID { return tickID{tick.Job, tick.At.UnixMilli()} }

func (id tickID) time() time.Time { return time.UnixMilli(id.at) }

func (id tickID) String() string {
	return id.job + " at " + id.time().UTC().Format(time.DateTime+".999")
}

// A tickLog holds everything that the nodes and replicas did with one tick. Each commit of a manual
// run or a rerun has its own tickLog, so the checks of the scheduled run do not see it.
type tickLog struct {
	requests []*tickLog // in the order of their first commits
	owner    string     // in the log of a request: its owner token
	token    uint64     // in the log of a request: its fencing token

	firstCommit time.Time
	commits     map[commit]uint64 // the nodes that stored each commit, one bit per node
	commitTimes map[commit]time.Time
	holder      string // the owner token of the run lock that caused a skip
	reasons     map[string]int
	overlapped  bool      // a replica passed ErrTickOverlap to Observer.Skipped
	listedAt    time.Time // when a node first listed the tick as waiting

	resultWrites
	sinceRestarts resultWrites // without those that preceded a repeat after most nodes restarted

	runs       []*attempt
	reports    []string  // "miss" or "lost", for each call of Observer.Missed
	reportedAt time.Time // of the last report
	reportedBy *process  // of the last report
	scannedAt  time.Time // when a scan last reported the tick
	ownReport  uint64    // the token of a run that its own process has reported as interrupted
	warned     bool      // a warning of removed ticks has covered it; that is not a report

	showedOldStatus bool // a history has shown the status from before a rerun
}

func newTickLog() *tickLog {
	return &tickLog{commits: make(map[commit]uint64), commitTimes: make(map[commit]time.Time),
		reasons: make(map[string]int)}
}

func (h *tickLog) String() string {
	var commits []string
	for cm, nodes := range h.commits {
		commits = append(commits, fmt.Sprintf("%s %s by %s on %b",
			h.commitTimes[cm].UTC().Format("15:04:05.000"), cm.state,
			vote.Identity(cm.owner), nodes))
	}
	slices.Sort(commits)
	text := fmt.Sprintf("commits %q, runs %v, result on nodes %b, reports %v, skip reasons %v",
		commits, h.runs, h.resultNodes, h.reports, h.reasons)
	for _, r := range h.requests {
		text += fmt.Sprintf("\n\trequest %s with token %d: %v", r.owner, r.token, r)
	}
	return text
}

// A commit is a decision about a tick that a replica stored on a node.
type commit struct {
	owner, state string
	token        uint64
}

// isRun reports whether the commit says that its owner runs the tick.
func (cm commit) isRun() bool {
	return cm.state != "skip" && cm.state != "miss" && cm.state != "lost" && cm.state != statePause
}

func newChecker(cl *cluster) *checker {
	return &checker{cluster: cl, processes: make(map[string]*process),
		ticks: make(map[tickID]*tickLog), blockedBy: make(map[lockRequest]string),
		noRunCommits: make(map[noRunCommit][]*tickLog), lastRun: make(map[string]*attempt),
		samples: make(map[string][]sample), runs: make(map[string][]*attempt),
		maxToken: make(map[string]uint64), startedBefore: make(map[tokenID]uint64),
		actions: make(map[string][]*action), requestClaims: make(map[lockRequest][]time.Time),
		droppedCommits: make(map[string][]fault), claimedAt: make(map[string]time.Time),
		warnings: make(map[string][]warning)}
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
		h = newTickLog()
		c.ticks[id] = h
	}
	return h
}

// onExecuted is called for each command that node i has executed. It records commits, run results
// and failed requests for run locks.
func (c *checker) onExecuted(i int, e fakenode.Executed) {
	c.trace.Command(e)
	switch {
	case e.Script == "acquire":
		c.onAcquire(e)
	case e.Script == "claim":
		if c.onClaim(e); c.operated {
			c.recordClaimTimes(e)
		}
	case e.Script == "result":
		c.onResultWrite(i, e)
	case e.Script == "commit" && e.Reply == "+":
		c.onCommit(i, e)
	case e.Script == "waiting" && c.sourced:
		c.onWaiting(e)
	}
}

// onWaiting records the ticks that a replica has listed as waiting. One call has the keys of
// several jobs, and then a list for each.
func (c *checker) onWaiting(e fakenode.Executed) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, list := range e.Args[len(e.Args)/2:] {
		job := strings.TrimPrefix(e.Args[i], "ql:h:ql:job:")
		for tick := range strings.FieldsSeq(list) {
			at, _ := strconv.ParseInt(strings.TrimPrefix(tick, jobscript.WaitsForRun), 10, 64)
			if h := c.logOf(tickID{job, at}); h.listedAt.IsZero() {
				h.listedAt = time.Now()
			}
		}
	}
}

// onCommit records a commit that node i has stored.
func (c *checker) onCommit(i int, e fakenode.Executed) {
	job := strings.TrimPrefix(e.Args[0], "ql:job:")
	token, _ := strconv.ParseUint(e.Args[4], 10, 64)
	cm := commit{e.Args[3], e.Args[6], token}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, seen := c.startedBefore[tokenID{job, token}]; !seen {
		c.startedBefore[tokenID{job, token}] = c.maxToken[job]
	}
	var last tickID
	var logs []*tickLog
	for tick := range strings.FieldsSeq(e.Args[5]) {
		at, _ := strconv.ParseInt(tick, 10, 64)
		last = tickID{job, at}
		h := c.logOf(last).logFor(cm.owner)
		if isRequest(cm.owner) {
			h.token = token
		} else if n := len(h.requests); n > 0 && !cm.isRun() && h.commits[cm] == 0 {
			h = h.requests[n-1] // the commit closes the newest request
		}
		logs = append(logs, h)
		if h.firstCommit.IsZero() {
			h.firstCommit = time.Now()
		}
		h.commits[cm] |= 1 << i
		h.commitTimes[cm] = time.Now()
		if cm.state == "skip" {
			h.holder = c.holderForSkip(job, cm.owner)
		}
	}
	if !cm.isRun() {
		c.noRunCommits[noRunCommit{vote.Identity(cm.owner), cm.state, last, len(logs)}] = logs
	}
}

// holderForSkip returns an owner token of the process whose run has made a claim skip its tick.
// Under Locker.NewScheduler, a process does not ask for the run lock during its own run.
func (c *checker) holderForSkip(job, claim string) string {
	process, now := vote.Identity(claim), time.Now()
	if c.onLocker && c.ranDuring(job, process, now.Add(-claimTime), now) {
		return claim
	}
	return c.blockedBy[lockRequest{job, process}]
}

// A lockRequest identifies a process that asks for the run lock of a job.
type lockRequest struct{ job, process string }

// A refusal is a request for a run lock that another process, or another run, held.
type refusal struct {
	job, by, holder string
	at              time.Time
}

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
		c.blockedBy[lockRequest{job, vote.Identity(by)}] = holder
		c.refusals = append(c.refusals,
			refusal{job, vote.Identity(by), vote.Identity(holder), time.Now()})
		c.mu.Unlock()
	}
}

// onMajority reports whether a majority of the nodes stored a commit.
func (h *tickLog) onMajority(cm commit, nodes int) bool {
	return bits.OnesCount64(h.commits[cm]) >= vote.Majority(nodes)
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
	if strings.Contains(e.Err.Error(), leftForCatchUp) {
		reason = leftForCatchUp
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.logOf(idOf(e.Tick))
	h.reasons[reason]++
	h.overlapped = h.overlapped || errors.Is(e.Err, schedule.ErrTickOverlap)
}

// startNodeFault records that node i is faulty from now until done is called.
func (c *checker) startNodeFault(i, kind int) (done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := len(c.nodeFaults)
	c.nodeFaults = append(c.nodeFaults, fault{from: time.Now(), what: fmt.Sprint("node ", i)})
	if kind >= restartsWithData {
		c.nodeFaults[at].restarts, c.nodeFaults[at].empty = 1<<i, kind == restartsEmpty
	}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.nodeFaults[at].to = time.Now()
		c.trace.Printf(c.nodes[i].Name(), "is healthy again")
	}
}

// onDataLoss records that a node has restarted empty.
func (c *checker) onDataLoss() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dataLosses = append(c.dataLosses, time.Now())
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
			if id := (tickID{j.name, at.UnixMilli()}); !c.wasPaused(id) {
				missed++
				c.checkMissed(id)
			}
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
		if !run.Manual && run.At.After(c.from) && !run.At.After(due[len(due)-1]) &&
			!slices.ContainsFunc(due, run.At.Equal) {
			c.Errorf("ran at a time that was not due: %v", run)
		}
	}
}
