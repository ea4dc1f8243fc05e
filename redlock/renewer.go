package redlock

import (
	"container/heap"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/indexheap"
)

// A renewer renews and expires all held locks of a client. It uses one timer for all of them, and
// no goroutine per lock. Its heap also serves as the list of held locks.
type renewer struct {
	client *Client

	mu      sync.Mutex // guards below; taken after Lock.mu, never before
	locks   lockHeap
	names   map[string]int // how many of the locks have each name
	timer   *time.Timer
	timerAt time.Duration // the time that the timer is set for; 0: not set
	closed  bool

	queue    []*Lock // locks due for renewal, oldest first
	inFlight int     // renewals in flight
	starting bool    // startRenewals is running
}

// maxRenewals limits the renewals in flight. If very many locks were renewed at once, most requests
// would time out in the send queues and then be retried together.
const maxRenewals = 2048

// schedule adds or moves l, so that l.onDue is called at due. It returns false if the client is
// closed. Called with l.mu held.
func (r *renewer) schedule(l *Lock, due time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return false
	}
	l.due = due
	if l.index < 0 {
		heap.Push(&r.locks, l)
		r.names[l.name]++
	} else {
		heap.Fix(&r.locks, l.index)
	}
	r.setTimer()
	return true
}

// remove stops tracking l. Called with l.mu held.
func (r *renewer) remove(l *Lock) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l.index < 0 {
		return
	}
	heap.Remove(&r.locks, l.index)
	r.names[l.name]--
	if r.names[l.name] == 0 {
		delete(r.names, l.name)
	}
}

// setTimer sets the timer for the earliest lock. It only moves the timer to an earlier time,
// because firing for a removed lock is harmless.
func (r *renewer) setTimer() {
	if len(r.locks) == 0 {
		return
	}
	due := r.locks[0].due
	if r.timerAt != 0 && r.timerAt <= due {
		return
	}
	r.timerAt = due
	switch wait := due - r.client.clock.Now().Mono; {
	case wait <= 0:
		go r.run() // a timer that is already due can crash tests; see clock.TimerDelay
	case r.timer == nil:
		r.timer = time.AfterFunc(wait, r.run)
	default:
		r.timer.Reset(wait)
	}
}

// run calls onDue for every lock that is due.
func (r *renewer) run() {
	now := r.client.clock.Now()
	var due []*Lock
	r.mu.Lock()
	for len(r.locks) > 0 && r.locks[0].due <= now.Mono {
		due = append(due, r.locks[0])
		// Move the lock to the end until onDue has rescheduled it.
		r.locks[0].due = now.Mono + never
		heap.Fix(&r.locks, 0)
	}
	r.timerAt = 0
	r.setTimer()
	r.mu.Unlock()
	for _, l := range due {
		l.onDue()
	}
}

// enqueue queues l for renewal. It may be called with l.mu held.
func (r *renewer) enqueue(l *Lock) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = append(r.queue, l)
	r.wake()
}

// done is called when a renewal is decided.
func (r *renewer) done() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight--
	r.wake()
}

// wake makes sure that queued renewals are started. Called with r.mu held.
func (r *renewer) wake() {
	if !r.starting && len(r.queue) > 0 && r.inFlight < maxRenewals {
		r.starting = true
		go r.startRenewals()
	}
}

// startRenewals starts queued renewals, up to maxRenewals in flight. Only one goroutine runs it at
// a time. A finished renewal never starts the next one directly: with failing nodes a renewal
// finishes before its call returns, so the calls would nest.
func (r *renewer) startRenewals() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 0 && r.inFlight < maxRenewals && !r.closed {
		l := r.queue[0]
		r.queue[0] = nil
		r.queue = r.queue[1:]
		r.inFlight++
		r.mu.Unlock()
		started := l.renew()
		r.mu.Lock()
		if !started {
			r.inFlight--
		}
	}
	if len(r.queue) == 0 || r.closed {
		r.queue = nil
	}
	r.starting = false
}

// all returns the locks that are held.
func (r *renewer) all() []*Lock {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]*Lock(nil), r.locks...)
}

// has reports whether a lock of that name is held.
func (r *renewer) has(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.names[name] > 0
}

// close stops the timer and returns the locks that are held.
func (r *renewer) close() []*Lock {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
	}
	return append([]*Lock(nil), r.locks...)
}

// lockHeap orders locks by their due time, and keeps Lock.index up to date.
type lockHeap = indexheap.Heap[*Lock, byDueTime]

type byDueTime struct{}

func (byDueTime) Less(a, b *Lock) bool        { return a.due < b.due }
func (byDueTime) SetIndex(l *Lock, index int) { l.index = index }
