package ticksim

import (
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// An attempt is one run of a tick.
type attempt struct {
	schedule.Tick
	by           *process
	job          jobConfig // the version of the job in that process
	committed    time.Time // when a node last stored its commit
	began, ended time.Time // ended is zero while the run is in progress
	complete     bool      // the run was not interrupted
	canceled     bool      // Cancel ended the run
	err          error
}

func (r *attempt) String() string {
	return fmt.Sprintf("attempt %d by %s from %s to %s, complete: %v, error: %v", r.Attempt,
		r.by.name, r.began.UTC().Format(clockTime), r.ended.UTC().Format(clockTime), r.complete, r.err)
}

// hadFault reports whether the process was faulty during the run, or while it wrote the result.
func (r *attempt) hadFault() bool {
	return r.by.faultDuring(r.began, r.ended.Add(time.Second)) != ""
}

// onRunStart is called when a run starts. A majority of the nodes must have stored the process's
// commit by then, and no other run of the job may be in progress.
func (c *checker) onRunStart(
	p *process, j jobConfig, tick schedule.Tick,
) (end func(error)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	id, run := idOf(tick), &attempt{Tick: tick, by: p, job: j, began: time.Now()}
	c.trace.Printf(p.name, "run starts: %v, %+v", id, tick)
	h := c.logOfRun(tick)
	if (tick.Manual || tick.Rerun) != isRequest(h.owner) {
		c.Errorf("%v started with the wrong flags: %+v; %v", id, tick, h)
	}
	if earlier := c.startedBefore[tokenID{j.name, tick.Token}]; tick.Token <= earlier {
		c.Errorf("%v has token %d, but was committed after a run with %d", id, tick.Token, earlier)
	}
	c.maxToken[j.name] = max(c.maxToken[j.name], tick.Token)
	run.committed = h.lastCommitBy(p)
	if !h.committedToRun(p.name, len(c.nodes)) {
		c.Errorf("%v started on %s without a commit: %v", id, p.name, h)
	}
	if last := c.lastRun[j.name]; last != nil && last.ended.IsZero() && !last.by.dead.Load() &&
		j.overlap != schedule.OverlapAllow {
		c.onOverlap(last, run)
	}
	if !c.mayRun(h, j, run) {
		c.counts.twice.Add(1)
		c.Errorf("%v ran twice: %v, after %v", id, run, h)
	}
	if c.followsRestarts(h, run) {
		h.sinceRestarts = resultWrites{}
	}
	if tick.Attempt > 1 && !tick.Rerun {
		c.counts.attempts.Add(1)
	} else if tick.Missed {
		c.counts.caughtUp.Add(1)
	}
	h.runs, c.runs[j.name] = append(h.runs, run), append(c.runs[j.name], run)
	if j.overlap != schedule.OverlapAllow {
		c.lastRun[j.name] = run
	}
	return func(err error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.trace.Printf(p.name, "run ends: %v, error: %v", id, err)
		run.ended, run.err = time.Now(), err
		run.canceled = errors.Is(err, schedule.ErrRunCanceled)
		run.complete = (err == nil || err == errRunFailed || run.canceled) && !p.dead.Load()
	}
}

// onOverlap is called when a run starts during another. Only a Locker's task that gets no further
// attempt may outlast its lock, and only another process may then start a run.
func (c *checker) onOverlap(first, second *attempt) {
	mayLackLock := func(r *attempt) bool {
		isLast := r.Manual || r.Rerun || r.Attempt == r.job.attempts
		mayHaveExpired := second.began.Sub(r.committed) > redlock.DefaultTTL/2 &&
			r.by.faultDuring(r.committed, second.began) != ""
		return isLast && mayHaveExpired
	}
	eitherLacksLock := mayLackLock(first) || mayLackLock(second)
	if c.onLocker && first.by != second.by && eitherLacksLock {
		c.counts.excuse(outlastedLock)
		return
	}
	c.Errorf("%v: two runs overlap: %v, and %v", idOf(second.Tick), second, first)
}

// runnerOf returns the process of a job's newest run if that run is in progress, or nil.
func (c *checker) runnerOf(job string) *process {
	c.mu.Lock()
	defer c.mu.Unlock()
	if runs := c.runs[job]; len(runs) > 0 && runs[len(runs)-1].ended.IsZero() {
		return runs[len(runs)-1].by
	}
	return nil
}

// ranDuring reports whether a process had a run of a job in progress at some time from..to.
func (c *checker) ranDuring(job, process string, from, to time.Time) bool {
	return slices.ContainsFunc(c.runs[job], func(r *attempt) bool {
		return r.by.name == process && during([]fault{{from: r.began, to: r.ended}}, from, to)
	})
}

// mayRun reports whether a run is the first of its tick, or a retry that the job allows. A retry
// may follow an attempt that was interrupted, or whose process could not store the result. The
// commit of a request allows one run, and nothing but another request may follow a rerun.
func (c *checker) mayRun(h *tickLog, j jobConfig, run *attempt) bool {
	if isRequest(h.owner) {
		return len(h.runs) == 0
	}
	if run.Attempt > j.attempts || slices.ContainsFunc(h.requests, func(r *tickLog) bool {
		return c.hasBegun(r) && r.firstCommit.Before(run.committed)
	}) {
		return false
	}
	if len(h.runs) == 0 {
		return true
	}
	if c.followsRestarts(h, run) {
		return h.mayRepeatAfterDataLoss(run)
	}
	last := h.runs[len(h.runs)-1]
	return run.Attempt > last.Attempt && (!last.complete || last.hadFault()) &&
		!h.sinceRestarts.hasResult(c.majority(), h.lastCommitBy(run.by))
}

// followsRestarts reports whether a run has RepeatUnfinished, and most nodes have restarted since
// the tick's previous run was committed.
func (c *checker) followsRestarts(h *tickLog, run *attempt) bool {
	return c.onLocker && run.job.attempts > 1 && len(h.runs) > 0 &&
		c.majorityRestarted(h.runs[len(h.runs)-1].committed, run.began)
}

// mayRepeatAfterDataLoss is mayRun for RepeatUnfinished after most nodes have restarted. A finished
// tick may then start again, and only the processes can still count its starts.
func (h *tickLog) mayRepeatAfterDataLoss(run *attempt) bool {
	return !slices.ContainsFunc(h.runs, func(earlier *attempt) bool {
		return earlier.by == run.by && earlier.Attempt >= run.Attempt
	})
}

// resultWrites records how the run results of a tick reached a majority of the nodes.
type resultWrites struct {
	resultNodes uint64    // the first nodes, up to a majority, that stored a run result
	resultAt    time.Time // when the last of those nodes stored it
}

// addResult records that a node has just stored a run result.
func (w *resultWrites) addResult(node, majority int) {
	if bits.OnesCount64(w.resultNodes) < majority {
		w.resultNodes |= 1 << node
		w.resultAt = time.Now()
	}
}

// hasResult reports whether at least the given number of nodes had stored a run result by a time.
func (w *resultWrites) hasResult(nodes int, by time.Time) bool {
	return bits.OnesCount64(w.resultNodes) >= nodes && w.resultAt.Before(by)
}

// onResultWrite records the run results that node i has stored. One script call can write results
// of several jobs, each as four arguments: scheduled time, result, stored schedule and job name.
func (c *checker) onResultWrite(i int, e fakenode.Executed) {
	for k := 1; k+2 < len(e.Args); k++ {
		result, job := e.Args[k], e.Args[k+2]
		if !strings.Contains(result, " ql1:") || !acceptedResult(e, job, e.Args[k-1], result) {
			continue
		}
		at, _ := strconv.ParseInt(e.Args[k-1], 10, 64)
		c.mu.Lock()
		owner, _, _ := strings.Cut(result[strings.Index(result, "ql1:"):], "\n")
		h := c.logOf(tickID{job, at}).logFor(owner)
		h.addResult(i, c.majority())
		h.sinceRestarts.addResult(i, c.majority())
		c.mu.Unlock()
	}
}

// acceptedResult reports whether a call of the result script has stored a result. The same call can
// prune an old tick with its new result. It refuses a result only for a newer entry, which stays.
func acceptedResult(e fakenode.Executed, job, tick, result string) bool {
	hash := e.Node.Hash("ql:h:ql:job:" + job)
	pruned := e.Err == nil && hash["t"+tick] == "" && hash["e"+tick] == ""
	return pruned || hash["e"+tick] == result
}

// The rerun of an old tick ends on a replica with a short history. It is not interrupted.
func TestCheckerCountsAResultThatIsPrunedAtOnce(t *testing.T) {
	t.Parallel()
	const result = "7 2 ok 2000 55 ql1:r0/a\n"
	for _, tc := range []struct {
		name string
		left map[string]string // in the job's hash after the call
		err  error
		want bool
	}{
		{"stored", map[string]string{"e1000": result}, nil, true},
		{"pruned", map[string]string{"t2000": "8 run ql1:r1/b"}, nil, true},
		{"refused", map[string]string{"t1000": "8 run ql1:r1/b"}, nil, false},
		{"failed", map[string]string{"t2000": "8 run ql1:r1/b"}, errCut, false},
	} {
		c, n := newChecker(&cluster{scenario: &scenario{nodes: 1}}), fakenode.New("node")
		n.SetHash("ql:h:ql:job:often", tc.left, 0)
		c.onResultWrite(0, fakenode.Executed{Node: n, Script: "result", Err: tc.err,
			Args: []string{"ql:h:ql:job:often", "ql:jobs", "1000", result, "8 30000", "often", "1"}})
		if got := c.logOf(tickID{"often", 1000}).resultNodes != 0; got != tc.want {
			t.Errorf("%s: counted the result: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// succeeded reports whether the last run of the tick returned no error. A success that could not be
// stored in time may be followed by an attempt that fails.
func (h *tickLog) succeeded() bool {
	return len(h.runs) > 0 && h.runs[len(h.runs)-1].complete && h.runs[len(h.runs)-1].err == nil
}

// completed reports whether a run of the tick ended without an interruption.
func (h *tickLog) completed() bool {
	return slices.ContainsFunc(h.runs, func(r *attempt) bool { return r.complete })
}

// committedToRun reports whether a process committed to run the tick, and did not skip it later.
func (h *tickLog) committedToRun(process string, nodes int) bool {
	for m := range h.commits {
		if m.isRun() && vote.Identity(m.owner) == process && h.onMajority(m, nodes) &&
			!h.onMajority(commit{m.owner, "skip", m.token}, nodes) {
			return true
		}
	}
	return false
}

// lastCommitBy returns when a node last stored a commit of the tick from a process.
func (h *tickLog) lastCommitBy(p *process) (last time.Time) {
	for m, at := range h.commitTimes {
		if vote.Identity(m.owner) == p.name && at.After(last) {
			last = at
		}
	}
	return last
}
