package ticksim

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/quorum/vote"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// readInterval is shorter than the period that a history covers, so that every tick is read. The
// odd seconds spread the reads over the minute.
const readInterval = 11*time.Minute + 7*time.Second

// checkHistories compares the stored histories with what happened, until the faults are over.
func (cl *cluster) checkHistories() {
	for !cl.isOver() {
		select {
		case <-time.After(readInterval):
			cl.checkHistoriesOnce()
		case <-cl.over:
		}
	}
}

// checkHistoriesOnce checks the history of each job.
func (cl *cluster) checkHistoriesOnce() {
	for _, j := range cl.checkedJobs() {
		cl.readHistory(j)
	}
}

// newReader returns a client like that of the quorumlock command. The caller must close it.
func (cl *cluster) newReader() *redlock.Client {
	var nodes []redisnode.Node
	for _, n := range cl.nodes {
		nodes = append(nodes, n.Link())
	}
	cfg := asCommand(redlock.Config{Logger: slog.New(slog.DiscardHandler)})
	return newClient(cfg, nodes, clock.System{})
}

// readHistory reads a history with a new client, and checks it.
func (cl *cluster) readHistory(j jobConfig) schedule.History {
	client := cl.newReader()
	defer client.Close()
	readAt := time.Now()
	read, err := schedule.ReadHistory(context.Background(), client, j.name)
	if err != nil && (readAt.UnixNano() < cl.stallEnd.Load() ||
		(cl.table != nil && cl.table.powerCut.Load())) {
		time.Sleep(time.Second)
		return cl.readHistory(j)
	}
	cl.checker.checkHistory(j, readAt, read, err)
	return read
}

// checkHistory checks that every entry of a history is true. It also checks that the recent results
// and reports are present, unless most nodes have failed since.
func (c *checker) checkHistory(j jobConfig, readAt time.Time, read schedule.History, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.Errorf("%v", err)
	}
	statuses := make(map[tickID]schedule.Fate)
	for _, r := range read.Ticks {
		statuses[idOf(r.Tick)] = r.Fate
		c.counts.read.Add(1)
		c.checkEntry(r, readAt)
	}
	c.checkPauseRecord(j.name, readAt, read.Pause)
	if c.changing { // a history can be too short to have all recent ticks
		return
	}
	ended := []schedule.Fate{schedule.FateSucceeded, schedule.FateFailed, schedule.FateSkipped,
		schedule.FatePaused}
	for _, at := range j.due(readAt.Add(-readInterval-reportWithin), readAt) {
		id := tickID{j.name, at.UnixMilli()}
		h, status := c.logOf(id), statuses[id]
		switch failed := c.countNodeFaults(at, time.Now()); {
		case slices.Contains(ended, status), len(h.requests) > 0 && status != schedule.FateUnknown:
		case status == schedule.FateUnknown && !at.After(read.Since) && len(read.Ticks) >= j.history:
			// Manual runs have pushed the tick out of the history.
		case failed < c.majority() && h.hasResult(c.majority(), readAt),
			failed == 0 && len(h.reports) > 0 && h.reportedAt.Before(readAt) &&
				status != schedule.FateMissed && status != schedule.FateLost:
			c.Errorf("at %v the history has %v as %v, but: %v", readAt.UTC(), id, status, h)
		}
	}
}

// checkEntry checks that an entry of a history describes the tick's newest request, or else its
// scheduled run. A request counts only if a majority had stored it before the read.
func (c *checker) checkEntry(r schedule.TickRecord, readAt time.Time) {
	id := idOf(r.Tick)
	h := c.logOf(id)
	var replacedBy *tickLog
	for _, log := range slices.Backward(h.withRequests()) {
		switch {
		case !c.isAccurate(r, log, readAt):
		case replacedBy == nil:
			return
		case c.lostRequest(replacedBy, readAt):
			if !h.showedOldStatus { // each later read shows it too
				c.counts.excuse(oldStatus)
			}
			h.showedOldStatus = true
			return
		case len(replacedBy.runs) == 0 && (during(c.nodeFaults, readAt, time.Now()) ||
			replacedBy != h.requests[len(h.requests)-1]): // a later commit has overwritten some records
			c.counts.excuse(rerunOmitted)
			return
		}
		if replacedBy == nil && log != h && c.hasBegun(log) &&
			log.lastCommitBy(c.processes[vote.Identity(log.owner)]).Before(readAt) {
			replacedBy = log
		}
	}
	c.failAround(id, readAt, "is %q (%v, %+v) in the history at %v", r, r.Fate, r.Tick, readAt.UTC())
}

// lostRequest reports whether nodes that had stored a request's commit have restarted, and the
// others may not have answered a read.
func (c *checker) lostRequest(request *tickLog, readAt time.Time) bool {
	var holders uint64
	for cm, nodes := range request.commits {
		if cm.isRun() {
			holders |= nodes
		}
	}
	restarted := c.restarted(request.firstCommit, time.Now()) & holders
	return restarted == holders || (restarted != 0 && during(c.nodeFaults, readAt, time.Now()))
}

// countNodeFaults returns the number of node faults between two times.
func (c *checker) countNodeFaults(from, to time.Time) (n int) {
	for _, s := range c.nodeFaults {
		if during([]fault{s}, from, to) {
			n++
		}
	}
	return n
}

// isAccurate reports whether a history entry was true at some time since the read started.
func (c *checker) isAccurate(r schedule.TickRecord, h *tickLog, readAt time.Time) bool {
	has := func(is func(*attempt) bool) bool { return slices.ContainsFunc(h.runs, is) }
	switch r.Fate {
	case schedule.FateSucceeded:
		return has(func(run *attempt) bool {
			return run.complete && run.err == nil && run.by.name == r.Replica &&
				run.Token == r.Tick.Token && run.Manual == r.Tick.Manual && run.Rerun == r.Tick.Rerun &&
				run.Attempt == r.Tick.Attempt &&
				(run.hadFault() || (r.Took-run.ended.Sub(run.began)).Abs() <= time.Millisecond)
		})
	case schedule.FateFailed:
		return h.committedToRun(r.Replica, len(c.nodes)) &&
			!has(func(run *attempt) bool { return run.complete && run.err == nil && !run.hadFault() })
	case schedule.FateSkipped:
		return h.hasState("skip") && !has(func(run *attempt) bool { return run.began.Before(readAt) })
	case schedule.FatePaused:
		return h.hasState(statePause) && !has(func(run *attempt) bool { return run.began.Before(readAt) })
	case schedule.FateMissed:
		return !isRequest(h.owner) && !has(func(run *attempt) bool { return run.began.Before(readAt) })
	case schedule.FateLost, schedule.FateOpen: // no run is in progress
		return len(h.reports) > 0 || !has(func(run *attempt) bool {
			return run.began.Before(readAt) && run.ended.IsZero() &&
				run.by.faultDuring(run.began, time.Now()) == ""
		})
	case schedule.FateNoResult:
		return h.hasState(jobscript.StateRun)
	case schedule.FateRunning:
		p := c.processes[r.Replica]
		return p != nil && !h.lastCommitBy(p).IsZero()
	}
	return r.Fate == schedule.FateUnknown
}
