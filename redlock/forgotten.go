package redlock

import (
	"context"
	"strings"
	"time"

	"github.com/quorumlock/quorumlock/internal/keyspace"
)

// forgottenAfter is how long a lock may outlive the context that took it without a warning.
const forgottenAfter = 5 * time.Minute

// A callerWatch notices that a lock has outlived the context of the call that took it. It keeps
// only the Done channel, because some web frameworks reuse a context after its request. The zero
// value notices nothing.
type callerWatch struct {
	done        <-chan struct{}
	hasDeadline bool
	ended       bool
	endedAt     time.Duration // monotonic
}

// watchCaller returns the watch for a new lock. The scheduler releases its own locks.
func watchCaller(ctx context.Context, name string) callerWatch {
	if strings.HasPrefix(name, keyspace.Reserved) {
		return callerWatch{}
	}
	_, hasDeadline := ctx.Deadline()
	return callerWatch{done: ctx.Done(), hasDeadline: hasDeadline}
}

// outlivedBy returns the time since it first saw that the context had ended.
func (w *callerWatch) outlivedBy(now time.Duration) time.Duration {
	select {
	case <-w.done:
	default:
		return 0
	}
	if !w.ended {
		w.ended, w.endedAt = true, now
	}
	return now - w.endedAt
}

// logIfForgotten warns once if the holder seems to have returned without Unlock. Called at each
// renewal, with l.mu held.
func (l *Lock) logIfForgotten() {
	c, now := l.client, l.client.clock.Now()
	// Long work often limits its wait with a timeout, and then watches the lock instead.
	watched := l.caller.hasDeadline && (l.context != nil || l.lost != nil)
	_, limited := l.maxHoldEnd()
	if watched || limited || l.caller.outlivedBy(now.Mono) < forgottenAfter {
		return
	}
	l.caller = callerWatch{}
	c.callbacks.Add(func() {
		c.log.Warn("redlock: lock is still renewed long after its caller's context ended;"+
			" look for a missing Unlock, or use Do or WithMaxHold",
			"name", l.name, "token", l.fencing, "held", now.Since(l.wonAt).Round(time.Second))
	})
}
