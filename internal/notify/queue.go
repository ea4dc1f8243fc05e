// Package notify passes signals between goroutines without blocking. A [Queue] runs user callbacks
// in order, away from the code that triggers them: a slow callback must not delay the end of a lock.
//
// The package imports no other package of this module.
package notify

import "sync"

// A Queue runs callbacks one at a time, on a goroutine that exists only while the queue is not
// empty. The zero value is ready to use.
type Queue struct {
	mu      sync.Mutex // guards the fields below
	pending []func()
	running bool
}

// Add runs callback after all callbacks that were added before. It does not block.
func (q *Queue) Add(callback func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.pending = append(q.pending, callback)
	if !q.running {
		q.running = true
		go q.run()
	}
}

func (q *Queue) run() {
	for {
		q.mu.Lock()
		if len(q.pending) == 0 {
			q.running = false
			q.mu.Unlock()
			return
		}
		callback := q.pending[0]
		q.pending = q.pending[1:]
		q.mu.Unlock()
		callback()
	}
}
