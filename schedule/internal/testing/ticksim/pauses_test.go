package ticksim

import (
	"fmt"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/schedule"
)

// statePause is the state of a commit that records a tick as paused.
const statePause = "pause"

// claimTime is how long after its read of the nodes a healthy replica may still commit.
const claimTime = 2 * time.Second

// certainPause returns a Pause that succeeded before from, if no Resume was called between that
// Pause and to. Otherwise it returns nil. Times of ticks are by the nodes' clocks, so it allows for
// their skew.
func (c *checker) certainPause(job string, from, to time.Time) (pause *action) {
	for _, a := range c.actions[job] {
		switch {
		case a.op == opPause && a.outcome == succeeded && pause == nil &&
			a.returned.Before(from.Add(-maxNodeSkew)):
			pause = a
		case a.op == opResume && a.mayTakeEffect() && a.called.Before(to.Add(maxNodeSkew)):
			pause = nil
		}
	}
	return pause
}

// possiblePauses returns the calls of Pause that may have been in force at some time from..to.
func (c *checker) possiblePauses(job string, from, to time.Time) (pauses []*action) {
	for _, a := range c.actions[job] {
		switch {
		case a.op == opPause && a.mayTakeEffect() && !a.called.After(to):
			pauses = append(pauses, a)
		case a.op == opResume && a.outcome == succeeded && a.returned.Before(from.Add(-maxNodeSkew)):
			pauses = nil
		}
	}
	return pauses
}

// pausedPeriods returns the periods in which a job may have been paused.
func (c *checker) pausedPeriods(job string) (periods []fault) {
	paused := false
	for _, a := range c.actions[job] {
		switch {
		case a.op == opPause && a.mayTakeEffect() && !paused:
			periods, paused = append(periods, fault{from: a.called, what: "paused"}), true
		case a.op == opResume && a.outcome == succeeded && paused:
			periods[len(periods)-1].to, paused = a.returned, false
		}
	}
	return periods
}

// wasPaused reports whether a tick needs neither a run nor a report, because of a pause.
func (c *checker) wasPaused(id tickID) bool {
	h := c.logOf(id)
	if len(h.runs) > 0 || len(h.reports) > 0 {
		return false
	}
	return h.hasState(statePause) || c.certainPause(id.job, id.time(), id.time()) != nil
}

// checkPauseObeyed checks that a tick was neither run nor reported if it was due during a pause,
// that no late run of it started during a pause, and that it was recorded as paused only then.
func (c *checker) checkPauseObeyed(id tickID, h *tickLog) {
	at := id.time()
	for cm, when := range h.commitTimes {
		if cm.state == statePause && len(c.possiblePauses(id.job, at, when)) == 0 {
			c.failOrExcusePause(id, when, "was recorded as paused outside a pause")
			break
		}
	}
	if pause := c.certainPause(id.job, at, at); pause != nil && !h.isManual() {
		c.counts.duePaused.Add(1)
		if len(h.runs) > 0 {
			c.checkEventInPause(id, pause, h.runs[0].committed, "ran")
		} else if len(h.reports) > 0 {
			c.checkEventInPause(id, pause, h.reportedAt, "was reported")
		}
		return
	}
	for _, r := range h.runs {
		read := r.committed.Add(-claimTime)
		if c.certainPause(id.job, read, r.committed) != nil && r.by.faultDuring(read, r.began) == "" {
			c.failOrExcusePause(id, r.committed, "was started during a pause")
		}
	}
}

// checkEventInPause handles a run or a report of a tick that was due during a pause. The nodes keep
// only the last pause, so a tick that no replica has closed by the next pause counts as missed.
func (c *checker) checkEventInPause(id tickID, pause *action, event time.Time, what string) {
	resumed, replaced := false, false
	for _, a := range c.actions[id.job] {
		if a.called.After(pause.called) && a.called.Before(event) && a.mayTakeEffect() {
			replaced = replaced || (resumed && a.op == opPause)
			resumed = resumed || a.op == opResume
		}
	}
	if replaced {
		c.counts.excuse(pauseReplaced)
		return
	}
	c.failOrExcusePause(id, event, what+" although it was due during a pause")
}

// failOrExcusePause records that a replica acted on an outdated pause record. That is a violation,
// unless the nodes lost the newer record while no replica could restore it.
func (c *checker) failOrExcusePause(id tickID, event time.Time, what string) {
	changed := c.lastPauseChange(id.job, id.time())
	if changed == nil || !c.lostControlRecord(changed, event) {
		c.failAround(id, event, "%s", what)
		return
	}
	// The loss counts once. How many ticks it affects depends only on when the operator acts next.
	changed.lossCounted.Do(func() { c.counts.excuse(pauseLost) })
}

// lastPauseChange returns the last Pause or Resume that succeeded before a time, or nil.
func (c *checker) lastPauseChange(job string, t time.Time) *action {
	for _, a := range slices.Backward(c.actions[job]) {
		if (a.op == opPause || a.op == opResume) && a.outcome == succeeded && a.returned.Before(t) {
			return a
		}
	}
	return nil
}

// syncTime is how long a healthy replica may need to read or restore a control record.
const syncTime = 11 * time.Second

// lostControlRecord reports whether a node restarted empty between an action and to, while no
// replica was healthy from before the restart until it could have restored the action's record.
func (c *checker) lostControlRecord(a *action, to time.Time) bool {
	return slices.ContainsFunc(c.dataLosses, func(loss time.Time) bool {
		if loss.Before(a.called) || loss.After(to) {
			return false
		}
		from := loss.Add(-syncTime)
		for _, p := range c.processes {
			if p.started.Before(from) && p.faultDuring(from, loss.Add(syncTime)) == "" {
				return false
			}
		}
		return true
	})
}

// checkPauseRecord checks the pause that a history shows.
func (c *checker) checkPauseRecord(job string, readAt time.Time, got schedule.PauseRecord) {
	now := time.Now()
	ok := c.certainPause(job, readAt, now) == nil
	if got != (schedule.PauseRecord{}) {
		ok = slices.ContainsFunc(c.possiblePauses(job, readAt, now), func(a *action) bool {
			return got.By == a.identity() && got.Reason == a.reason()
		})
	}
	if id := (tickID{job, readAt.UnixMilli()}); !ok {
		c.failOrExcusePause(id, now, fmt.Sprintf("has the wrong pause in its history: %+v", got))
	}
}
