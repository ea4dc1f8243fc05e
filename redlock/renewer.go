package redlock

import (
	"container/heap"
	"sync"
	"time"
)

// A renewer looks after all held locks of a client, with one timer and no goroutine for each. It
// renews a lock when that is due and ends it when its validity is over. Its heap is also the list
// of the locks that are held.
type renewer struct {
	client *Client

	mu     sync.Mutex // guards below; taken after Lock.mu, never before
	locks  lockHeap
	timer  *time.Timer
	fires  time.Duration // the due that the timer is set for; 0: not set
	closed bool

	queue    []*Lock // due for renewal, in that order
	out      int     // renewals under way
	starting bool    // startRenewals runs
}

// maxRenewals is how many renewals may be under way at once. If very many are due at the same
// moment and all are sent together, most would wait in the senders until they are given up, and then
// be repeated together.
const maxRenewals = 2048

// schedule adds l, or moves it, so that its tick is called at due. It returns false if the client
// is closed. Called with l.mu held.
func (k *renewer) schedule(l *Lock, due time.Duration) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.closed {
		return false
	}
	l.due = due
	if l.index < 0 {
		heap.Push(&k.locks, l)
	} else {
		heap.Fix(&k.locks, l.index)
	}
	k.setTimer()
	return true
}

// remove takes l out. Called with l.mu held.
func (k *renewer) remove(l *Lock) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if l.index >= 0 {
		heap.Remove(&k.locks, l.index)
	}
}

// setTimer sets the timer for the first lock. It only ever moves it to an earlier time: if it fires
// for a lock that is gone, that is one look too many and does no harm.
func (k *renewer) setTimer() {
	if len(k.locks) == 0 {
		return
	}
	due := k.locks[0].due
	if k.fires != 0 && k.fires <= due {
		return
	}
	k.fires = due
	switch wait := due - k.client.clock.Now().Mono; {
	case wait <= 0:
		go k.run() // no timer: see clock.Ahead
	case k.timer == nil:
		k.timer = time.AfterFunc(wait, k.run)
	default:
		k.timer.Reset(wait)
	}
}

// run calls tick for every lock that is due.
func (k *renewer) run() {
	now := k.client.clock.Now()
	var due []*Lock
	k.mu.Lock()
	for len(k.locks) > 0 && k.locks[0].due <= now.Mono {
		due = append(due, k.locks[0])
		// Put it at the end until tick has set the next time.
		k.locks[0].due = now.Mono + noEnd
		heap.Fix(&k.locks, 0)
	}
	k.fires = 0
	k.setTimer()
	k.mu.Unlock()
	for _, l := range due {
		l.tick()
	}
}

// enqueue renews l as soon as there is room. It may be called with l.mu held.
func (k *renewer) enqueue(l *Lock) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.queue = append(k.queue, l)
	k.goOn()
}

// done is called when a renewal is decided.
func (k *renewer) done() {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.out--
	k.goOn()
}

// goOn makes sure that queued renewals are started. Called with k.mu held.
func (k *renewer) goOn() {
	if !k.starting && len(k.queue) > 0 && k.out < maxRenewals {
		k.starting = true
		go k.startRenewals()
	}
}

// startRenewals starts the queued renewals, as far as there is room. Only one goroutine runs it at
// a time. The end of a renewal never starts the next one directly: if nodes are known to fail, a
// renewal ends before the call returns, and the calls would nest.
func (k *renewer) startRenewals() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for len(k.queue) > 0 && k.out < maxRenewals && !k.closed {
		l := k.queue[0]
		k.queue[0] = nil
		k.queue = k.queue[1:]
		k.out++
		k.mu.Unlock()
		begun := l.renew()
		k.mu.Lock()
		if !begun {
			k.out--
		}
	}
	if len(k.queue) == 0 || k.closed {
		k.queue = nil
	}
	k.starting = false
}

// all returns the locks that are held.
func (k *renewer) all() []*Lock {
	k.mu.Lock()
	defer k.mu.Unlock()
	return append([]*Lock(nil), k.locks...)
}

// close stops the timer and hands over the locks that are held.
func (k *renewer) close() []*Lock {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.closed = true
	if k.timer != nil {
		k.timer.Stop()
	}
	return append([]*Lock(nil), k.locks...)
}

// lockHeap orders locks by due. Each knows its place.
type lockHeap []*Lock

func (h lockHeap) Len() int           { return len(h) }
func (h lockHeap) Less(i, j int) bool { return h[i].due < h[j].due }
func (h lockHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push is for package heap.
func (h *lockHeap) Push(x any) {
	l := x.(*Lock)
	l.index = len(*h)
	*h = append(*h, l)
}

// Pop is for package heap.
func (h *lockHeap) Pop() any {
	last := len(*h) - 1
	l := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	l.index = -1
	return l
}
