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

// An account records what happened, and finds out why ticks did not run.
type account struct {
	*world
	record ticktest.Record

	mu        sync.Mutex // guards below
	processes map[string]*process
	ticks     map[tickID]*history
	inTheWay  map[asker]string // who had the run lock when the process last failed to get it
	nodesBad  []span           // when a node failed, or gave no vote yet
	errs      []string
	closings  map[closing][]tickID
	lastRun   map[string]*attempt // by job; only runs with a run lock
	tenures   []*tenure
	samples   map[string][]sample // by job
}

type tickID struct {
	job string
	at  int64 // ms
}

func idOf(tick schedule.Tick) tickID { return tickID{tick.Job, tick.At.UnixMilli()} }

func (id tickID) String() string {
	return id.job + " at " + time.UnixMilli(id.at).UTC().Format(time.DateTime)
}

// A history is what the nodes and replicas saw of a tick.
type history struct {
	marks   map[mark]uint64 // where each was made, a bit a node
	when    map[mark]time.Time
	holder  string // owner of the run lock that was in the way, when it was passed over
	reasons map[string]int

	runs    []*attempt
	ends    uint64    // the first nodes, up to a majority, that took the end of a run
	endedAt time.Time // when the last of them did
	told    []string  // each time: miss or lost
	toldAt  time.Time // the last time
	toldBy  *process  // the last time
}

func (h *history) String() string {
	var marks []string
	for m, nodes := range h.marks {
		marks = append(marks, fmt.Sprintf("%s %s by %s on %b", h.when[m].UTC().Format("15:04:05.000"), m.state,
			quorum.Identity(m.owner), nodes))
	}
	slices.Sort(marks)
	return fmt.Sprintf("marks %q, runs %v, ends on %b, told %v, replicas say %v", marks, h.runs, h.ends,
		h.told, h.reasons)
}

// A mark is a commit of a tick.
type mark struct{ owner, state string }

// runs reports whether its owner is to run the tick.
func (m mark) runs() bool { return m.state != "skip" && m.state != "miss" && m.state != "lost" }

func newAccount(w *world) *account {
	return &account{world: w, processes: make(map[string]*process),
		ticks: make(map[tickID]*history), inTheWay: make(map[asker]string),
		closings: make(map[closing][]tickID), lastRun: make(map[string]*attempt),
		samples: make(map[string][]sample)}
}

func (a *account) born(p *process) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.processes[p.name] = p
}

// of returns the history of a tick. Called with a.mu held.
func (a *account) of(id tickID) *history {
	h := a.ticks[id]
	if h == nil {
		h = &history{marks: make(map[mark]uint64), when: make(map[mark]time.Time),
			reasons: make(map[string]int)}
		a.ticks[id] = h
	}
	return h
}

// executed is called for each command that node i has executed. It records commits, and which run
// locks kept others from theirs.
func (a *account) executed(i int, e fakenode.Executed) {
	switch {
	case e.Script == "acquire":
		a.asked(e)
		return
	case e.Script == "claim":
		a.claimed(e)
		return
	case e.Script == "note":
		a.noted(i, e)
		return
	case e.Script != "commit" || e.Reply != "+":
		return
	}
	job := strings.TrimPrefix(e.Args[0], "ql:job:")
	m := mark{e.Args[2], e.Args[5]}
	a.mu.Lock()
	defer a.mu.Unlock()
	var ids []tickID
	for tick := range strings.FieldsSeq(e.Args[4]) {
		at, _ := strconv.ParseInt(tick, 10, 64)
		h := a.of(tickID{job, at})
		ids = append(ids, tickID{job, at})
		h.marks[m] |= 1 << i
		h.when[m] = time.Now()
		if m.state == "skip" {
			h.holder = a.inTheWay[asker{job, quorum.Identity(m.owner)}]
		}
	}
	if !m.runs() {
		a.closings[closing{quorum.Identity(m.owner), m.state, ids[len(ids)-1], len(ids)}] = ids
	}
}

// An asker is a process that wants the run lock of a job.
type asker struct{ job, process string }

// asked records requests for run locks. One call can be for several, with their keys and tokens
// among the arguments.
func (a *account) asked(e fakenode.Executed) {
	isToken := func(arg string) bool { return strings.HasPrefix(arg, "ql1:") }
	for _, key := range e.Args {
		job, ok := strings.CutPrefix(key, "ql:run:")
		holder, held := e.Node.Get(key)
		if !ok || !held || slices.Contains(e.Args, holder) {
			continue
		}
		by := e.Args[slices.IndexFunc(e.Args, isToken)]
		a.mu.Lock()
		a.inTheWay[asker{job, quorum.Identity(by)}] = holder
		a.mu.Unlock()
	}
}

// decided reports whether a mark was made on a majority.
func (h *history) decided(m mark, nodes int) bool {
	return bits.OnesCount64(h.marks[m]) >= quorum.Majority(nodes)
}

// skipped is called for each tick that a replica did not run.
func (a *account) skipped(e schedule.TickEvent) {
	reason := "other: " + e.Err.Error()
	for _, err := range []error{schedule.ErrTickTaken, schedule.ErrTickUndecided,
		schedule.ErrTickTooEarly, schedule.ErrTickTooLate} {
		if errors.Is(e.Err, err) {
			reason = err.Error()
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.of(idOf(e.Tick)).reasons[reason]++
}

// nodeFails records that a node may fail from now on, until done is called.
func (a *account) nodeFails(i int, restarts bool) (done func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	at := len(a.nodesBad)
	a.nodesBad = append(a.nodesBad, span{from: time.Now(), what: fmt.Sprint("node ", i)})
	if restarts {
		a.nodesBad[at].restarts = 1 << i
	}
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.nodesBad[at].to = time.Now()
	}
}

// Helper and Errorf make an account a ticktest.TB.
func (a *account) Helper() {}

// Errorf records a fault. Called with a.mu held.
func (a *account) Errorf(format string, args ...any) {
	a.errs = append(a.errs, fmt.Sprintf(format, args...))
}

// close checks every tick that was due, and returns all faults.
func (a *account) close(to time.Time) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.record.Ordered(a)
	due, missed := 0, 0
	for _, j := range a.jobs() {
		all := j.due(a.from, to)
		a.expected(j, all)
		due += len(all)
		for _, at := range all {
			a.checkTold(j, tickID{j.name, at.UnixMilli()})
		}
		for _, at := range a.record.Missed(j.name, all) {
			missed++
			a.miss(tickID{j.name, at.UnixMilli()})
		}
	}
	a.counts.due.Add(int64(due))
	a.counts.missed.Add(int64(missed))
	a.counts.ran.Add(int64(len(a.record.Runs(""))))
	return a.errs
}

// expected checks that there was no run at an instant that was not due. Before and after the period
// there may be some.
func (a *account) expected(j jobPlan, due []time.Time) {
	for _, run := range a.record.Runs(j.name) {
		if run.At.After(a.from) && !run.At.After(due[len(due)-1]) &&
			!slices.ContainsFunc(due, run.At.Equal) {
			a.Errorf("ran at an instant that was not due: %v", run)
		}
	}
}
