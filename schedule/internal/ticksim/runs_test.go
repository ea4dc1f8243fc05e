package ticksim

import (
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum"
	"github.com/quorumlock/quorumlock/schedule"
)

// An attempt is one run of a tick.
type attempt struct {
	schedule.Tick
	by           *process
	job          jobPlan   // as that process has it
	committed    time.Time // when a node last took its commit
	began, ended time.Time // ended is zero while it is under way
	whole        bool      // it has done all its work
}

func (r *attempt) String() string {
	return fmt.Sprintf("attempt %d by %s from %s to %s, whole: %v", r.Attempt, r.by.name,
		r.began.UTC().Format(time.TimeOnly), r.ended.UTC().Format(time.TimeOnly), r.whole)
}

// troubled reports whether something was wrong with its process while it ran or noted its end.
func (r *attempt) troubled() bool { return r.by.ailed(r.began, r.ended.Add(time.Second)) != "" }

// begins is called when a run begins. Its tick must have the mark of its process on a majority of
// the nodes by then, and no other run of the job may be under way.
func (a *account) begins(p *process, j jobPlan, tick schedule.Tick) (end func(whole bool)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	id, run := idOf(tick), &attempt{Tick: tick, by: p, job: j, began: time.Now()}
	h := a.of(id)
	run.committed = h.committed(p)
	if !h.ran(p.name, len(a.nodes)) {
		a.Errorf("%v began at %s and was not on record: %v", id, p.name, h)
	}
	if last := a.lastRun[j.name]; last != nil && last.ended.IsZero() && !last.by.dead.Load() &&
		j.overlap == schedule.OverlapSkip {
		a.Errorf("%v: two at once: %v, and %v", id, run, last)
	}
	if !a.mayRun(h, j, run) {
		a.counts.twice.Add(1)
		a.Errorf("%v ran twice: %v, after %v", id, run, h)
	}
	if tick.Attempt > 1 {
		a.counts.attempts.Add(1)
	} else if tick.Missed {
		a.counts.caughtUp.Add(1)
	}
	h.runs = append(h.runs, run)
	if j.overlap == schedule.OverlapSkip {
		a.lastRun[j.name] = run
	}
	return func(whole bool) {
		a.mu.Lock()
		defer a.mu.Unlock()
		run.ended, run.whole = time.Now(), whole
	}
}

// mayRun reports whether a run is the first of its tick, or a further attempt that the job has asked for:
// after one that was cut short, or whose process could not put its end on record.
func (a *account) mayRun(h *history, j jobPlan, run *attempt) bool {
	if run.Attempt > j.attempts {
		return false
	}
	if len(h.runs) == 0 {
		return true
	}
	last := h.runs[len(h.runs)-1]
	return run.Attempt > last.Attempt && (!last.whole || last.troubled()) &&
		!h.hasEnd(a.nodesNeeded(), h.committed(run.by))
}

// hasEnd reports whether so many nodes had taken the end of a run by some time.
func (h *history) hasEnd(nodes int, by time.Time) bool {
	return bits.OnesCount64(h.ends) >= nodes && h.endedAt.Before(by)
}

// noted records the ends that node i has taken. One call can have those of several jobs, each as four
// arguments: the instant, the course, the plan and the job.
func (a *account) noted(i int, e fakenode.Executed) {
	for k := 1; k+2 < len(e.Args); k++ {
		course, job := e.Args[k], e.Args[k+2]
		if !strings.Contains(course, " ql1:") || e.Node.Hash("ql:h:ql:job:" + job)["e"+e.Args[k-1]] != course {
			continue
		}
		at, _ := strconv.ParseInt(e.Args[k-1], 10, 64)
		a.mu.Lock()
		if h := a.of(tickID{job, at}); bits.OnesCount64(h.ends) < a.nodesNeeded() {
			h.ends, h.endedAt = h.ends|1<<i, time.Now()
		}
		a.mu.Unlock()
	}
}

// ranWhole reports whether a run of the tick has done all its work.
func (h *history) ranWhole() bool {
	return slices.ContainsFunc(h.runs, func(r *attempt) bool { return r.whole })
}

// ran reports whether a process had committed to run the tick, and has not skipped it since.
func (h *history) ran(process string, nodes int) bool {
	for m := range h.marks {
		if m.runs() && quorum.Identity(m.owner) == process && h.decided(m, nodes) &&
			!h.decided(mark{m.owner, "skip"}, nodes) {
			return true
		}
	}
	return false
}

// committed returns when a node last took a commit of the tick from a process.
func (h *history) committed(p *process) (last time.Time) {
	for m, at := range h.when {
		if quorum.Identity(m.owner) == p.name && at.After(last) {
			last = at
		}
	}
	return last
}
