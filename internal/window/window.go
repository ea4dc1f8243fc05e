// Package window limits how many tries a process has under way at the nodes at once. If thousands
// are sent together, they delay each other until none is answered in time. All are then repeated,
// and the same happens again. TCP has a congestion window against this (RFC 5681), and so do we.
package window

import (
	"container/heap"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/clock"
)

// A Window has places for tries. Its size follows from how they go:
//
//   - It grows by one place for each try that went smoothly. So it doubles in the time that one try
//     takes.
//   - After a try that got no answer in time it is halved. From that size on it grows by only one
//     place in the time that one try takes, because twice as many were too many.
//   - It does not grow after tries that took much longer than the quickest one, because they had to
//     queue at the nodes.
//   - It loses one place if a try collided with one of another process.
//   - When it is empty, it begins anew.
//
// The methods of a Window may be called concurrently.
type Window struct {
	first, most int
	slack       time.Duration

	mu      sync.Mutex // guards all below
	size    int        // places
	enough  int        // from this size on it grows slowly
	smooth  int        // tries that went smoothly since it last grew slowly
	taken   int
	least   time.Duration // the shortest time that a smooth try took; 0: there was none
	age     int           // how often it was halved, or began anew
	waiting queue
	arrived uint64
}

// New makes a Window that begins with first places and never has more than most. It grows only
// after tries that took at most twice as long as the quickest one, plus slack.
func New(first, most int, slack time.Duration) *Window {
	return &Window{first: first, most: most, slack: slack, size: first, enough: most}
}

// Errors of Enter, besides that of the context.
var (
	ErrNoTurn = errors.New("timed out in the local queue: too many requests are in flight")
	ErrClosed = errors.New("closed")
)

// A Wait says how long a try may wait for a place, and in which order.
type Wait struct {
	By     time.Time       // give up at this time; zero: never
	Closed <-chan struct{} // give up when this is closed
	Order  time.Duration   // count as having come later by this much; below 0: earlier
}

// A Place is what a try holds from Enter to Leave.
type Place struct {
	window  *Window
	age     int
	entered time.Time
}

// Enter takes a place. If none is free, it waits for one until ctx ends, or for as long as how
// allows. Tries get their places in the order in which they came. If Enter returns no error, the
// caller has to call Leave.
func (w *Window) Enter(ctx context.Context, how Wait) (Place, error) {
	w.mu.Lock()
	if len(w.waiting) == 0 && w.taken < w.size {
		w.taken++
		defer w.mu.Unlock()
		return Place{w, w.age, time.Now()}, nil
	}
	w.arrived++
	t := &ticket{turn: make(chan struct{}), due: time.Now().Add(how.Order), number: w.arrived}
	heap.Push(&w.waiting, t)
	w.mu.Unlock()

	var over <-chan time.Time
	if !how.By.IsZero() {
		timer := time.NewTimer(clock.Ahead(time.Until(how.By)))
		defer timer.Stop()
		over = timer.C
	}
	var err error
	select {
	case <-t.turn:
	case <-ctx.Done():
		err = ctx.Err()
	case <-how.Closed:
		err = ErrClosed
	case <-over:
		err = ErrNoTurn
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.index >= 0 { // still waiting
		heap.Remove(&w.waiting, t.index)
		return Place{}, err
	}
	return Place{w, t.age, time.Now()}, nil
}

// A Result is how a try went.
type Result uint8

// The results.
const (
	Plain    Result = iota // says nothing about the load
	Smoothly               // was answered, and collided with nobody
	Crossed                // collided with a try of another process
	Badly                  // got no answer in time
)

// Leave gives the place back.
func (p Place) Leave(result Result) {
	w := p.window
	w.mu.Lock()
	defer w.mu.Unlock()
	w.taken--
	switch {
	case p.age != w.age: // it began before the last change, and says nothing about the present size
	case result == Smoothly:
		took := time.Since(p.entered)
		if w.least == 0 || took < w.least {
			w.least = max(took, 1)
		}
		if took > 2*w.least+w.slack {
			break
		}
		if w.smooth++; w.size < w.enough || w.smooth >= w.size {
			w.size, w.smooth = min(w.size+1, w.most), 0
		}
	case result == Crossed:
		w.size = max(w.size-1, 1)
	case result == Badly: // counts once for all tries that were under way together
		w.size = max(w.size/2, 1)
		w.enough, w.smooth = w.size, 0
		w.age++
	}
	if w.taken == 0 && len(w.waiting) == 0 {
		w.size, w.enough, w.least = w.first, w.most, 0
		w.age++
	}
	for w.taken < w.size && len(w.waiting) > 0 {
		t := heap.Pop(&w.waiting).(*ticket)
		t.age = w.age
		w.taken++
		close(t.turn)
	}
}

// A ticket is a try that waits.
type ticket struct {
	turn   chan struct{} // closed when it has a place
	due    time.Time     // when it came, plus Wait.Order
	number uint64        // decides between tickets that are due at the same time
	index  int           // in the queue; -1: it has a place
	age    int           // of the window when it got its place
}

// A queue is a heap of the tries that wait. The one that is due first comes first.
type queue []*ticket

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	if q[i].due.Equal(q[j].due) {
		return q[i].number < q[j].number
	}
	return q[i].due.Before(q[j].due)
}
func (q queue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].index, q[j].index = i, j
}
func (q *queue) Push(x any) {
	t := x.(*ticket)
	t.index = len(*q)
	*q = append(*q, t)
}
func (q *queue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	t.index = -1
	return t
}
