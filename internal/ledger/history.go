package ledger

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A JobHistory is the merged view of all nodes' records of a job.
type JobHistory struct {
	Schedule string    // the description; "" if no node has one
	Since    time.Time // a majority has data for all later ticks; zero if there is no such time
	Ticks    []TickStatus
	Pause    script.Control // the newest pause record, which may have ended; zero if there is none
}

// statusByOutcome maps the outcome of a finished run to the status of its tick.
var statusByOutcome = map[string]Status{script.OutcomeOK: StatusDone,
	script.OutcomeFail: StatusFailed,
	script.OutcomeEnd:  StatusTaken, script.OutcomeSkip: StatusSkipped}

// defaultGrace is the Grace assumed for a job without a stored schedule.
const defaultGrace = 30 * time.Second

// runLockDelay is how long after its claim a tick may still be without the run lock.
const runLockDelay = 5 * time.Second

// A nodeHistory is one node's record of a job, indexed by tick.
type nodeHistory struct {
	*script.Job       // nil if the node did not answer
	dataSince   int64 // the node has data for all later ticks; in ms
	omittedUpTo int64 // the reply omits ticks up to this time unless they were requested; in ms
	ticks       map[int64]script.Tick
}

// MergeJob computes the status of a job's ticks from each node's record. A nil entry is a node that
// did not answer. newest is the number of recent ticks that were requested from the nodes. asked
// lists scheduled times, in ms, that were requested explicitly; these ticks are in the result even
// if nothing is stored for them.
//
// Only the replica that ran a tick writes its run result, so a result on one node is proof. A
// history therefore survives the restart of any minority of the nodes. Ticks without a result
// follow the majority rule of [vote.DecideTick]. Results that a rerun has replaced are ignored.
func MergeJob(jobs []*script.Job, newest int, asked ...int64) JobHistory {
	floors := rerunFloors(jobs)
	jobs = hideReplaced(jobs, floors)
	m := merger{asked: asked, locked: lockedTicks(jobs), floors: floors}
	var starts []int64
	var newestSchedule int64
	at := make(map[int64]bool)
	for _, j := range jobs {
		a := newNodeHistory(j, newest)
		m.nodes, starts = append(m.nodes, a), append(starts, max(a.dataSince, a.omittedUpTo))
		for t := range a.ticks {
			at[t] = true
		}
		if j != nil && j.ScheduleSince > newestSchedule {
			newestSchedule, m.schedule = j.ScheduleSince, j.Schedule
		}
	}
	for _, t := range asked {
		at[t] = true
	}
	slices.Sort(starts)
	h := JobHistory{Schedule: truncate(m.schedule.Description)}
	since := starts[vote.Majority(len(starts))-1]
	h.Pause = newestControl(jobs, pauseOf)
	h.Pause.By, h.Pause.Reason = truncate(h.Pause.By), truncate(h.Pause.Reason)
	if since != math.MaxInt64 {
		h.Since = time.UnixMilli(since).UTC()
	}
	for _, t := range slices.Backward(slices.Sorted(maps.Keys(at))) {
		f := m.status(t)
		if m.isUnservedRequest(f) && !slices.Contains(asked, t) {
			continue
		}
		if f.Status != StatusUnknown || t > since || slices.Contains(asked, t) {
			f.Replica, f.Err = truncate(f.Replica), truncate(f.Err)
			h.Ticks = append(h.Ticks, f)
		}
	}
	return h
}

// History merges the snapshot as MergeJob does.
func (r Snapshot) History() JobHistory { return MergeJob(r.nodes, MaxTicks) }

// maxStoredText exceeds the length of any identity, schedule or error that a replica stores.
const maxStoredText = 256

// truncate limits the length of a stored text, which another program may have written.
func truncate(text string) string {
	if len(text) <= maxStoredText {
		return text
	}
	return strings.ToValidUTF8(text[:maxStoredText], "")
}

// newNodeHistory indexes a node's record, and determines which period the record covers.
func newNodeHistory(j *script.Job, newest int) nodeHistory {
	a := nodeHistory{Job: j, dataSince: math.MaxInt64}
	if j == nil {
		return a
	}
	a.ticks = make(map[int64]script.Tick, len(j.Ticks))
	if j.ScheduleSince > 0 {
		a.dataSince = j.ScheduleSince
	}
	for i, t := range j.Ticks {
		a.ticks[t.At] = t
		if t.Record.Owner != "" {
			a.dataSince = min(a.dataSince, t.At-1) // the node knew the job by then
		}
		if i+1 == newest {
			a.omittedUpTo = t.At - 1
		}
	}
	if a.dataSince != math.MaxInt64 {
		a.dataSince = max(a.dataSince, j.PrunedUpTo, j.Since.Milliseconds())
	}
	return a
}

// A merger computes the status of single ticks from the histories of all nodes.
type merger struct {
	nodes    []nodeHistory
	schedule script.StoredSchedule
	asked    []int64
	locked   map[string]int64 // see lockedTicks
	floors   map[int64]uint64 // see rerunFloors
}

// isUnservedRequest reports whether f stems only from the commit of a manual run that has not
// reached a majority. Nothing was scheduled at that time, so nothing was missed.
func (m *merger) isUnservedRequest(f TickStatus) bool {
	return f.Token == 0 && (f.Status == StatusMissed || f.Status == StatusOpen) &&
		slices.ContainsFunc(m.nodes, func(n nodeHistory) bool {
			return IsManual(n.ticks[f.At.UnixMilli()].Record.Owner)
		})
}

// status returns the status of the tick scheduled at the given time, in ms.
func (m *merger) status(at int64) TickStatus {
	f := TickStatus{At: time.UnixMilli(at).UTC()}
	end, nodes := m.newestResult(at, func(t script.Tick) (c script.RunResult) {
		if _, known := statusByOutcome[t.Result.Outcome]; known {
			c = t.Result
		}
		return c
	})
	if nodes > 0 {
		f.Status, f.Nodes = statusByOutcome[end.Outcome], nodes
		f.Attempt, f.Token = end.Attempt, end.Fencing
		if f.setOwner(end.Owner); f.Status != StatusSkipped {
			f.Began, f.Took, f.Err = end.Began, end.Took, end.Err
		} else if end.Err == script.StatePause {
			f.Status, f.Replica = StatusPaused, ""
		}
		return f
	}
	if retry, nodes := m.newestResult(at, script.Tick.LastAttempt); nodes > 0 {
		f.Replica, f.Attempt, f.Token, f.Nodes = vote.Identity(retry.Owner), retry.Attempt,
			retry.Fencing, nodes
		m.fillCommitted(&f, script.StateTry)
	} else {
		m.fillFromRecords(&f, at)
	}
	if slices.ContainsFunc(m.nodes, func(n nodeHistory) bool {
		return n.ticks[at].Result.Outcome == script.OutcomeLost
	}) {
		f.Status = StatusLost // even if the nodes have lost the tick records
	}
	return f
}

// newestResult returns the tick's run result with the largest fencing token, and the number of
// nodes that have it. resultOf selects the result to consider on each node.
func (m *merger) newestResult(
	at int64, resultOf func(script.Tick) script.RunResult,
) (c script.RunResult, nodes int) {
	for _, n := range m.nodes {
		switch result := resultOf(n.ticks[at]); {
		case result.Owner == "", result.Fencing < c.Fencing:
		case result.Fencing > c.Fencing:
			c, nodes = result, 1
		default:
			c, nodes = result, nodes+1
		}
	}
	return c, nodes
}

// fillFromRecords sets the status of a tick that has tick records only.
func (m *merger) fillFromRecords(f *TickStatus, at int64) {
	reads := make([]vote.Read, len(m.nodes))
	for i, n := range m.nodes {
		if n.Job == nil {
			continue
		}
		t := n.ticks[at]
		hasData := at > n.dataSince && (at > n.omittedUpTo || slices.Contains(m.asked, at))
		reads[i] = vote.Read{Answered: true, Granted: true, Knows: hasData || t.Record.Owner != "",
			Owner: t.Record.Owner, State: t.Record.State}
	}
	verdict, owner, _ := vote.DecideTick(reads, noneIsOurs)
	state := ""
	for i, r := range reads {
		switch {
		case r.Owner == owner && owner != "":
			f.Nodes++
			f.Token = m.nodes[i].ticks[at].Record.Fencing
			state = cmp.Or(closingState(r.State), closingState(state), r.State)
		case verdict == vote.TickFree && r.Knows && r.Owner == "":
			f.Nodes++
		}
	}
	if floor := m.floors[at]; floor > 0 && (verdict != vote.TickTaken || f.Token < floor) {
		m.fillFromFloor(f, at, floor)
		return
	}
	f.setOwner(owner)
	if verdict == vote.TickUndecided && script.PromisesResult(state) && m.locked[f.Replica] == at {
		verdict = vote.TickTaken // some nodes lost the tick record, but the run lock is held
	}
	switch verdict {
	case vote.TickTaken:
		f.Attempt, _ = parseRerun(owner)
		m.fillCommitted(f, state)
	case vote.TickUndecided:
		if owner == "" {
			f.Nodes = countNewerNodes(reads)
		}
	case vote.TickFree:
		f.Status = StatusMissed
		if grace := cmp.Or(m.schedule.Grace, defaultGrace); m.now() <= f.At.Add(grace).UnixMilli() {
			f.Status = StatusOpen
		}
	}
}

// fillFromFloor sets the status of a tick that was taken with the fencing token floor, although no
// majority shows that record. A rerun may have overwritten it, or the nodes may have lost it.
func (m *merger) fillFromFloor(f *TickStatus, at int64, floor uint64) {
	*f = TickStatus{At: f.At, Status: StatusLost, Attempt: 1, Token: floor}
	var record script.TickRecord
	for _, n := range m.nodes {
		if r := n.ticks[at].Record; r.Fencing == floor {
			f.Nodes++
			record = r
		}
	}
	if f.Nodes == 0 {
		return
	}
	if record.State == script.StateTry { // no attempt follows a rerun
		record.State = script.StateOnce
	}
	f.setOwner(record.Owner)
	f.Attempt, _ = parseRerun(record.Owner)
	m.fillCommitted(f, record.State)
}

// countNewerNodes returns the number of nodes whose data starts after the tick, or 0 if the other
// nodes are a majority.
func countNewerNodes(reads []vote.Read) (nodes int) {
	for _, r := range reads {
		if r.Answered && !r.Knows {
			nodes++
		}
	}
	if len(reads)-nodes >= vote.Majority(len(reads)) {
		return 0
	}
	return nodes
}

// closingState returns state if it means that the tick does not run, and "" otherwise. Such a state
// overwrites the earlier state of the same claim, so it counts even if a node missed the update.
func closingState(state string) string {
	if state == script.StateSkip || state == script.StateMiss || state == script.StatePause {
		return state
	}
	return ""
}

// fillCommitted sets the status of a tick that is committed and has no run result.
func (m *merger) fillCommitted(f *TickStatus, state string) {
	switch state {
	case script.StateSkip:
		f.Status = StatusSkipped
		return
	case script.StateMiss:
		f.Status, f.Replica = StatusMissed, ""
		return
	case script.StatePause:
		f.Status, f.Replica = StatusPaused, ""
		return
	case script.StateOnce:
		f.Status = StatusLost
	case script.StateTry:
		f.Status = StatusOpen // until the next attempt, or until a replica finds none is left
	default:
		f.Status = StatusTaken
		return
	}
	claimed := time.UnixMicro(int64(f.Token)).UTC() // a fencing token encodes the time of its claim
	recent := m.now()-claimed.UnixMilli() < runLockDelay.Milliseconds()
	switch {
	case m.locked[f.Replica] == f.At.UnixMilli(), recent && len(m.locked) == 0:
		f.Status = StatusRunning
	case recent && (f.Manual || f.Rerun): // a request takes the run lock before its commit
		f.Status = StatusRunning
	case recent && f.Attempt == 1: // another run holds the lock, so this tick will be skipped
		*f = TickStatus{At: f.At, Status: StatusOpen, Nodes: f.Nodes}
		return
	case m.locked[f.Replica] != 0 && m.locked[f.Replica] < f.At.UnixMilli():
		// If a clock is slow, the tokens do not prove that the lock belongs to the earlier tick.
		f.Status = StatusUnknown
		return
	}
	if !claimed.Before(f.At) {
		f.Began = claimed
	}
}

// now returns the latest time, in ms, that the clocks of a majority have reached.
func (m *merger) now() int64 {
	var all []int64
	for _, n := range m.nodes {
		if n.Job != nil {
			all = append(all, n.Time.Milliseconds())
		}
	}
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[(len(all)-1)/2]
}
