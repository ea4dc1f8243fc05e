package redlock

import "time"

// selfWaitLimit is how long one lock of a client may block a call of the same client without a
// warning.
const selfWaitLimit = 5 * time.Minute

// A selfWait tracks how long one holder with this client's identity has blocked a call.
type selfWait struct {
	holder string // owner token
	since  time.Time
	warned bool
}

// logSelfWait warns if one lock of this client has blocked the call for selfWaitLimit. The call may
// be nested in a way that endsWithLock cannot prove, and would then hang silently. A call warns
// once for each holder, and a client at most once a minute.
//
// The client cannot know what the caller meant, so long, healthy work causes the warning too. It
// never releases the lock, which could admit a second holder while the first still works.
func (w *waiter) logSelfWait(last *RoundError) {
	c, s := w.client, &w.selfWait
	if w.options.reserved || !last.heldBySelf() {
		return
	}
	if s.holder != w.lastOutcome.Holder {
		*s = selfWait{holder: w.lastOutcome.Holder, since: time.Now()}
	}
	waited := time.Since(s.since)
	// The identity is not enough, because several clients can share it.
	if s.warned || waited < selfWaitLimit || !c.renewer.has(w.name) {
		return
	}
	if s.warned = onceAMinute(&c.loggedDeadlockAt, c.clock.Now().Mono); s.warned {
		c.log.Warn("redlock: Lock is waiting for a lock held under this client's own identity;"+
			" that is normal for a spare worker, but a call inside that lock's work waits for itself",
			"name", w.name, "holder", last.Holder, "waited", waited.Round(time.Second))
	}
}
