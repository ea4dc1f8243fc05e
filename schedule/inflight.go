package schedule

import "sync"

// inflight counts operations in progress. Unlike a sync.WaitGroup, it can be closed to new ones.
type inflight struct {
	mu     sync.Mutex // guards the fields below
	count  int
	closed bool
	done   chan struct{} // created by close
}

// enter registers an operation, or returns false after close. If it returns true, the caller must
// call leave.
func (f *inflight) enter() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return false
	}
	f.count++
	return true
}

func (f *inflight) leave() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.count--
	if f.count == 0 && f.closed {
		close(f.done)
	}
}

// close rejects new operations, and returns a channel that is closed when the last one has left.
// It must be called only once.
func (f *inflight) close() <-chan struct{} {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	f.done = make(chan struct{})
	if f.count == 0 {
		close(f.done)
	}
	return f.done
}
