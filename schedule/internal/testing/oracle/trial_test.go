package oracle

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock/redlocktest"
)

// A trial runs a program on some replicas, audits it, and compares it with plain gocron.
type trial struct {
	program
	replicas   int
	allowed    []difference
	granted    []*allowance
	safetyOnly bool // only safetyFaults count

	want, got *record
	fleet     []*replica
	operator  *operator
	used      map[*allowance]bool

	comparedUntil time.Duration
	mismatches    []string // the violations that the comparison has found
}

func newTrial(p program, replicas int) *trial {
	return &trial{program: p, replicas: replicas, allowed: differences, granted: allowances}
}

func (t *trial) isCompared() bool { return !t.Eventful && !t.safetyOnly }

// run runs both services side by side, and returns the violations. It needs a synctest bubble.
func (t *trial) run(trace *seeded.Trace) []string {
	time.Sleep(time.Until(t.Origin))
	nodes := redlocktest.Start(nil, 1)
	defer nodes.Close()
	nodes.Node(0).Delay(t.RoundTrip)
	t.got = newRecord("locked", t.program, trace)
	t.operator = &operator{record: t.got, nodes: nodes}
	var actors sync.WaitGroup
	actors.Go(t.operator.work)
	waiter := make(chan struct{}, 1)
	if t.isCompared() {
		actors.Go(t.newReference(trace, waiter).live)
	}
	for i := range t.replicas {
		r := &replica{index: i, program: t.program, record: t.got, nodes: nodes, waiter: waiter}
		t.fleet = append(t.fleet, r)
		actors.Go(r.live)
	}
	actors.Wait()
	settle()
	return t.judge()
}

func (t *trial) judge() (violations []string) {
	t.used = make(map[*allowance]bool)
	t.comparedUntil = forever
	for _, j := range t.jobs {
		if !j.Local {
			a := newAudit(t, j)
			violations = append(violations, a.check()...)
			t.comparedUntil = min(t.comparedUntil, a.firstLateStart())
		}
	}
	if !t.isCompared() {
		return violations
	}
	t.mismatches = t.compare()
	return append(violations, t.mismatches...)
}

// compare returns how the record of NewScheduler deviates from that of plain gocron.
func (t *trial) compare() []string {
	return append(t.wrongEvents(t.comparedUntil), t.wrongNotices(t.comparedUntil)...)
}

// matchesAnotherReference reports whether the recorded events of NewScheduler match another run of
// plain gocron. NewScheduler does not run again, so a rare fault of the product cannot vanish.
//
// gocron's goroutines race with each other, so a few programs have more than one outcome. For
// example, Update usually drops the waiting calls of a singleton, but one can reach the new job.
func (t *trial) matchesAnotherReference(test *testing.T, seed uint64) (matches bool) {
	const references = 100 // they almost surely include an outcome that has a share of 10 %
	for i := 0; i < references && !matches; i++ {
		failures := seeded.Simulate(test, seed, func(trace *seeded.Trace) []string {
			t.runReference(trace)
			return nil
		})
		if len(failures) > 0 {
			test.Errorf("plain gocron: %s", strings.Join(failures, "\n"))
			return false
		}
		matches = len(t.compare()) == 0
	}
	return matches
}

// runReference replaces the record of plain gocron. It needs a synctest bubble.
func (t *trial) runReference(trace *seeded.Trace) {
	time.Sleep(time.Until(t.Origin))
	t.newReference(trace, make(chan struct{}, 1)).live()
	settle()
}

// newReference returns the replica that runs plain gocron, and gives it a new record.
func (t *trial) newReference(trace *seeded.Trace, waiter chan struct{}) *replica {
	t.want = newRecord("plain", t.adapted(), trace)
	return &replica{program: t.want.program, record: t.want, waiter: waiter}
}

// settle waits for late warnings, and for tasks that have outlasted Shutdown.
func settle() {
	synctest.Sleep(time.Minute)
}
