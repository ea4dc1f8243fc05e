package runs

import "sync"

// Inflight counts operations in progress. Unlike a sync.WaitGroup, it can be closed to new ones.
type Inflight struct {
	mu     sync.Mutex // guards the fields below
	count  int
	closed bool
	done   chan struct{} // created by Close
}

// Enter registers an operation, or returns false after Close. If it returns true, the caller must
// call Leave.
func (f *Inflight) Enter() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.count++
	return true
}

func (f *Inflight) Leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count--
	if f.count == 0 && f.closed {
		close(f.done)
	}
}

// Close rejects new operations, and returns a channel that is closed when the last one has left.
// It must be called only once.
func (f *Inflight) Close() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.done = make(chan struct{})
	if f.count == 0 {
		close(f.done)
	}
	return f.done
}
