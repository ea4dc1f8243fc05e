package once

import (
	"context"
	"sync"
	"time"
)

// A surprise is a state of a checkpoint that the replica obeys, but that an operator should check.
// Its text tells the operator what to do.
type surprise string

const (
	inFuture surprise = "checkpoint is in the future, and no tick runs until then;" +
		" check the clocks, and lower it as for a backfill"
	movedBack surprise = "checkpoint has moved back, so committed ticks run again;" +
		" unless this is a backfill or a restore, check that the replica uses the primary"
	movedByOthers surprise = "checkpoint has moved without a run of this service;" +
		" unless you have edited it, give each Prefix its own table"
	cannotMove surprise = "checkpoint cannot be moved, so this replica leaves the tick to others;" +
		" check that it uses the primary, and that no replica has stalled"
)

const (
	// surpriseShown is how long Job.Warning returns a surprise that was an event.
	surpriseShown = time.Hour
	// A backlog gets a warning if it has longBacklog ticks, or two of which one is oldBacklog late.
	longBacklog, oldBacklog = 10, 24 * time.Hour
	// maxBacklog is how many ticks that warning counts.
	maxBacklog = 10_000
)

// surprises records when the surprises of a job were logged. The zero value has none.
type surprises struct {
	mu     sync.Mutex
	logged map[surprise]time.Time
}

// add reports whether to log a surprise, which is so once in idlePoll.
func (s *surprises) add(what surprise) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.logged[what]) < idlePoll {
		return false
	}
	if s.logged == nil {
		s.logged = map[surprise]time.Time{}
	}
	s.logged[what] = time.Now()
	return true
}

func (s *surprises) isRecent(what surprise) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.logged[what]) < surpriseShown
}

func (j *Job) warnOf(what surprise, attrs ...any) {
	if j.surprises.add(what) {
		j.warn("schedule: "+string(what), attrs...)
	}
}

// Warning returns what an operator should know about the checkpoint, or "". It does not block.
func (j *Job) Warning() string {
	if j.driver.started.Load() == nil {
		return ""
	}
	switch c, loaded := j.checkpoint(); {
	case loaded && j.plan().isInFuture(c, j.now()):
		return string(inFuture)
	case j.surprises.isRecent(movedByOthers):
		return string(movedByOthers)
	case j.surprises.isRecent(movedBack):
		return string(movedBack)
	}
	return ""
}

// explainMove warns if a load has found the checkpoint moved by a tick that no replica of this
// service has run, according to the nodes.
//
// Suppose that two services share a table, and both have a job "bill". If the other service commits
// 10:00, this service never runs that tick, so the operator needs a warning.
//
// Now suppose that a replica of this service commits 10:00, and dies before it stores the result.
// The nodes still show that replica's claim, so NeverCalled is false, and nothing is logged.
func (l *loop) explainMove(ctx context.Context) {
	at := l.unexplained.Swap(nil)
	if at == nil || hasCommitted(l.peek(ctx, *at)) {
		return
	}
	read, _ := l.driver.config.Access.Store.ReadJob(ctx, l.name)
	if read.Runs().NeverCalled(*at) {
		l.warnOf(movedByOthers, "done", *at)
	}
}

// announceBacklog warns once before the ticks of a long backlog run.
func (l *loop) announceBacklog(f facts, first time.Time) {
	if l.announced {
		return
	}
	n := count{first: first, next: first}
	n.extend(f.plan, f.now, maxBacklog)
	// A daily job would need ten days for a long backlog, so an old one counts too.
	isOld := f.now.Sub(f.plan.due(first)) >= oldBacklog
	if n.ticks >= longBacklog || (n.ticks > 1 && isOld) {
		l.announced = true
		l.warn("schedule: job runs a backlog of owed ticks; if they are not needed, call Skip",
			"first", first, "at_least", n.ticks)
	}
}
