package quorum

import (
	"context"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
)

// A Note is what a replica lets the nodes know of a job, and of how its run of a tick went.
type Note struct {
	Job    string
	Plan   script.Plan
	Tick   int64         // ms; 0: there is only the job to announce
	Course script.Course // of that tick's run

	// Refresh announces the job only to nodes that have another schedule or none. It needs Tick 0.
	// Such a note is not repeated to a node that fails, because the next refresh comes soon.
	Refresh bool
	// Started is when this replica started, in ms, for Reading.HasYounger; 0: it is not stored.
	Started int64
}

// jobLife is how long a node keeps what it knows of a job after the last note about it. The marks of
// ticks can keep it longer.
const jobLife = 7 * 24 * time.Hour

// noteLasts is for how long a note is repeated to a node that does not confirm it.
const noteLasts = time.Minute

// noteWaits is how long a note waits for a message that it can leave with.
const noteWaits = time.Millisecond

// Note sends a note to all nodes. It does not block, and nobody is told what comes of it: a history
// is for people, and one node is enough for it. It waits for a moment, so that it can leave
// together with the release of the run lock.
func (e *Engine) Note(n Note) {
	now := time.Now()
	notes := &sending{engine: e, command: e.noteMessage(n), until: now.Add(noteLasts),
		requests: make([]request, len(e.senders))}
	if n.Refresh {
		notes.until = time.Time{}
	}
	deadline := e.moment(now.Add(e.set.NodeTimeout))
	for i, s := range e.senders {
		notes.requests[i] = request{command: notes.command, to: notes, node: int16(i), deadline: deadline,
			notBefore: e.moment(now) + noteWaits}
		s.submit(&notes.requests[i])
	}
}

// ConfirmNote sends a note to all nodes, and reports whether a majority has it, or has a later attempt
// in its place. It blocks until that is decided, at most NodeTimeout, or until ctx ends.
func (e *Engine) ConfirmNote(ctx context.Context, n Note) (confirmed bool, err error) {
	p := &poll{engine: e, question: askCommit}
	if err := p.ask(ctx, e.noteMessage(n), 1<<len(e.senders)-1, 0, e.set.NodeTimeout); err != nil {
		return false, err
	}
	tally, _ := p.sum()
	return tally.Ours+p.marked() >= e.Quorum(), nil
}

// noteMessage makes the message of note.lua. Its order is kept only among the notes of a job, so it
// never waits for messages about a lock.
func (e *Engine) noteMessage(n Note) *Command {
	tick, course := any(""), ""
	if n.Tick != 0 {
		tick, course = n.Tick, n.Course.String()
	} else if n.Refresh {
		tick = "?"
	}
	key := e.registerKey("ql:job:" + n.Job)
	return &Command{Script: script.Note, Key: key,
		Common: &Common{Keys: []any{e.jobsKey()}, Args: []any{ceilMillis(jobLife)}},
		Own:    []any{key, tick, course, n.Plan.String(), n.Job, n.Started}}
}

// jobsKey is the list of all jobs.
func (e *Engine) jobsKey() string { return e.set.Prefix + "ql:jobs" }

// A sending is a note on its way to all nodes.
type sending struct {
	engine   *Engine
	command  *Command
	until    time.Time // when repeating ends; zero: it is not repeated
	requests []request
}

// answer has the note repeated if the node did not take it. Releases need that more, so notes leave
// room for theirs.
func (n *sending) answer(r *request, got answer) {
	s := n.engine.senders[r.node]
	if got.err == nil || got.late || n.until.IsZero() {
		return
	}
	s.mu.Lock()
	crowded := len(s.pending.all) >= maxPending/2
	s.mu.Unlock()
	if !crowded {
		s.retryLater(pendingRelease{command: n.command, until: n.until})
	}
}
