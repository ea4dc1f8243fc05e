package runs

// A Semaphore admits as many holders as its capacity, in the order of their arrival. Unlike a wait
// for a mutex, a wait for it lets the time of testing/synctest advance.
type Semaphore chan struct{}

// Acquire blocks until the caller is a holder.
func (s Semaphore) Acquire() { s <- struct{}{} }

// Release ends what Acquire has begun.
func (s Semaphore) Release() { <-s }

// AcquireUnless is like Acquire, but returns false once done is closed.
func (s Semaphore) AcquireUnless(done <-chan struct{}) bool {
	select {
	case <-done:
		return false
	default:
	}
	select {
	case s <- struct{}{}:
		return true
	case <-done:
		return false
	}
}
