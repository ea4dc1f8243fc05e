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

// A Fate is what became of a tick.
type Fate uint8

// The fates, in the order of those of package schedule.
const (
	FateUnknown Fate = iota // too few nodes answer, or remember that time
	FateOpen                // nobody runs it yet
	FateRuns
	FateTaken // a replica took it, and how its run ends is not recorded, or not yet
	FateDone
	FateFailed
	FateSkipped // the run before was under way
	FateMissed  // nobody ran it
	FateLost    // its runner died
)

func (f Fate) String() string {
	all := [...]string{"unknown", "open", "runs", "taken", "done", "failed", "skipped", "missed",
		"lost"}
	if int(f) >= len(all) {
		return "unknown"
	}
	return all[f]
}

// A JobHistory is what the nodes know of a job, taken together.
type JobHistory struct {
	Schedule string    // in words; "": no node knows
	Since    time.Time // a majority remembers all ticks after it; zero: there is no such time
	Ticks    []TickFate
}

// outcomes are the fates that a course on record stands for.
var outcomes = map[string]Fate{script.OutcomeOK: FateDone, script.OutcomeFail: FateFailed,
	script.OutcomeEnd: FateTaken, script.OutcomeSkip: FateSkipped}

// usualGrace is assumed of a job that has told the nodes nothing.
const usualGrace = 30 * time.Second

// startsWithin is how long after its claim a tick may have no run lock yet.
const startsWithin = 5 * time.Second

// A jobAnswer is what one node said of a job.
type jobAnswer struct {
	*script.Job       // nil: it did not answer
	from        int64 // ms: it remembers all ticks after that
	told        int64 // ms: ticks up to then it would only tell if it was asked for them
	ticks       map[int64]script.Tick
}

// MergeJob says what became of the ticks of a job, from what each node has on record; nil stands
// for a node that did not answer. The nodes were asked for so many of the newest ticks. Also asked
// are instants, in ms, that they were asked for by themselves: those are in the result also if
// there is nothing on record.
//
// The end of a run is written only by who ran it, so one node that has it is proof, and a history
// outlives the restart of any minority. For all else the rule of claims counts, see DecideTick.
func MergeJob(jobs []*script.Job, newest int, asked ...int64) JobHistory {
	m := merge{asked: asked, locked: lockedTicks(jobs)}
	var froms []int64
	var planned int64
	at := make(map[int64]bool)
	for _, j := range jobs {
		a := answerOf(j, newest)
		m.nodes, froms = append(m.nodes, a), append(froms, max(a.from, a.told))
		for t := range a.ticks {
			at[t] = true
		}
		if j != nil && j.Planned > planned {
			planned, m.plan = j.Planned, j.Plan
		}
	}
	for _, t := range asked {
		at[t] = true
	}
	slices.Sort(froms)
	h, since := JobHistory{Schedule: bounded(m.plan.Words)}, froms[vote.Majority(len(froms))-1]
	if since != math.MaxInt64 {
		h.Since = time.UnixMilli(since).UTC()
	}
	for _, t := range slices.Backward(slices.Sorted(maps.Keys(at))) {
		f := m.fate(t)
		if f.Fate != FateUnknown || t > since || slices.Contains(asked, t) {
			f.Replica, f.Err = bounded(f.Replica), bounded(f.Err)
			h.Ticks = append(h.Ticks, f)
		}
	}
	return h
}

// maxStoredText is more bytes than a replica stores of an identity, a schedule or an error.
const maxStoredText = 256

// bounded cuts a text from the nodes that something other than this library wrote.
func bounded(text string) string {
	if len(text) <= maxStoredText {
		return text
	}
	return strings.ToValidUTF8(text[:maxStoredText], "")
}

// answerOf finds out since when a node remembers the ticks of the job.
func answerOf(j *script.Job, newest int) jobAnswer {
	a := jobAnswer{Job: j, from: math.MaxInt64}
	if j == nil {
		return a
	}
	a.ticks = make(map[int64]script.Tick, len(j.Ticks))
	if j.Planned > 0 {
		a.from = j.Planned
	}
	for i, t := range j.Ticks {
		a.ticks[t.At] = t
		if t.Mark.Owner != "" {
			a.from = min(a.from, t.At-1) // it knew the job by then
		}
		if i+1 == newest {
			a.told = t.At - 1
		}
	}
	if a.from != math.MaxInt64 {
		a.from = max(a.from, j.Low, j.Since.Milliseconds())
	}
	return a
}

// A merge is what is needed to judge one tick.
type merge struct {
	nodes  []jobAnswer
	plan   script.Plan
	asked  []int64
	locked map[string]int64 // see lockedTicks
}

// fate judges the tick at an instant, in ms.
func (m *merge) fate(at int64) TickFate {
	f := TickFate{At: time.UnixMilli(at).UTC()}
	end, nodes := m.newest(at, func(t script.Tick) (c script.Course) {
		if _, known := outcomes[t.Course.Outcome]; known {
			c = t.Course
		}
		return c
	})
	if nodes > 0 {
		f.Fate, f.Nodes = outcomes[end.Outcome], nodes
		f.Replica, f.Attempt, f.Token = vote.Identity(end.Owner), end.Attempt, end.Fencing
		if f.Fate != FateSkipped {
			f.Began, f.Took, f.Err = end.Began, end.Took, end.Err
		}
		return f
	}
	if again, nodes := m.newest(at, script.Tick.LastAttempt); nodes > 0 {
		f.Replica, f.Attempt, f.Token, f.Nodes = vote.Identity(again.Owner), again.Attempt, again.Fencing, nodes
		m.taken(&f, script.StateTry)
	} else {
		m.marked(&f, at)
	}
	if slices.ContainsFunc(m.nodes, func(n jobAnswer) bool {
		return n.ticks[at].Course.Outcome == script.OutcomeLost
	}) {
		f.Fate = FateLost // also if the marks were forgotten
	}
	return f
}

// newest returns the course of a tick that has the largest token, and how many nodes have it.
func (m *merge) newest(at int64, of func(script.Tick) script.Course) (c script.Course, nodes int) {
	for _, n := range m.nodes {
		switch has := of(n.ticks[at]); {
		case has.Owner == "", has.Fencing < c.Fencing:
		case has.Fencing > c.Fencing:
			c, nodes = has, 1
		default:
			c, nodes = has, nodes+1
		}
	}
	return c, nodes
}

// marked judges a tick by its marks.
func (m *merge) marked(f *TickFate, at int64) {
	reads := make([]vote.Read, len(m.nodes))
	for i, n := range m.nodes {
		if n.Job == nil {
			continue
		}
		t := n.ticks[at]
		knows := at > n.from && (at > n.told || slices.Contains(m.asked, at))
		reads[i] = vote.Read{Answered: true, Granted: true, Knows: knows || t.Mark.Owner != "",
			Owner: t.Mark.Owner, State: t.Mark.State}
	}
	verdict, owner, _ := vote.DecideTick(reads, func(string) bool { return false })
	state := ""
	for i, r := range reads {
		switch {
		case r.Owner == owner && owner != "":
			f.Nodes++
			f.Token = m.nodes[i].ticks[at].Mark.Fencing
			state = cmp.Or(closing(r.State), closing(state), r.State)
		case verdict == vote.TickFree && r.Knows && r.Owner == "":
			f.Nodes++
		}
	}
	f.Replica = vote.Identity(owner)
	if verdict == vote.TickUndecided && script.NotesEnd(state) && m.locked[f.Replica] == at {
		verdict = vote.TickTaken // some of its marks were forgotten, but the run lock is there
	}
	switch verdict {
	case vote.TickTaken:
		f.Attempt = 1
		m.taken(f, state)
	case vote.TickUndecided:
		if owner == "" {
			f.Nodes = tooNew(reads)
		}
	case vote.TickFree:
		f.Fate = FateMissed
		if grace := cmp.Or(m.plan.Grace, usualGrace); m.now() <= f.At.Add(grace).UnixMilli() {
			f.Fate = FateOpen
		}
	}
}

// tooNew returns how many nodes say that their record begins after a tick, if the others are no majority.
func tooNew(reads []vote.Read) (nodes int) {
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

// closing returns a state that says that the tick does not run. It is written over that of the same
// claim, so it counts also if a node has missed it.
func closing(state string) string {
	if state == script.StateSkip || state == script.StateMiss {
		return state
	}
	return ""
}

// taken judges a tick that is on record, and has no end there.
func (m *merge) taken(f *TickFate, state string) {
	switch state {
	case script.StateSkip:
		f.Fate = FateSkipped
		return
	case script.StateMiss:
		f.Fate, f.Replica = FateMissed, ""
		return
	case script.StateOnce:
		f.Fate = FateLost
	case script.StateTry:
		f.Fate = FateOpen // until the next attempt, or until a replica finds that none is left
	default:
		f.Fate = FateTaken
		return
	}
	claimed := time.UnixMicro(int64(f.Token)).UTC() // a token is made from the time of its claim
	young := m.now()-claimed.UnixMilli() < startsWithin.Milliseconds()
	switch {
	case m.locked[f.Replica] == f.At.UnixMilli(), young && len(m.locked) == 0:
		f.Fate = FateRuns
	case young && f.Attempt == 1: // another run has the lock, so this tick is about to be skipped
		*f = TickFate{At: f.At, Fate: FateOpen, Nodes: f.Nodes}
		return
	case m.locked[f.Replica] != 0 && m.locked[f.Replica] < f.At.UnixMilli():
		// With a slow clock the tokens cannot prove that the lock is for the earlier tick.
		f.Fate = FateUnknown
		return
	}
	if !claimed.Before(f.At) {
		f.Began = claimed
	}
}

// now is the time, in ms, that the clocks of a majority have reached.
func (m *merge) now() int64 {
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
