package redisnode

import (
	"sync"
	"time"
)

// A RateLimit allows Burst events at once, and then one for each Interval. It bounds the reactions
// to a node that keeps failing, and delays none to a single fault. It is safe for concurrent use.
type RateLimit struct {
	Burst    int
	Interval time.Duration

	mu     sync.Mutex // guards fullAt
	fullAt time.Time  // from when a whole burst is allowed again
}

// Allow reports whether an event may happen now, and if so counts it.
func (l *RateLimit) Allow() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.delay() > 0 {
		return false
	}
	l.count()
	return true
}

// Reserve counts an event, and returns how long it must wait.
func (l *RateLimit) Reserve() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	delay := l.delay()
	l.count()
	return delay
}

func (l *RateLimit) count() { l.fullAt = time.Now().Add(l.untilFull() + l.Interval) }

func (l *RateLimit) delay() time.Duration {
	return max(l.untilFull()-time.Duration(l.Burst-1)*l.Interval, 0)
}

func (l *RateLimit) untilFull() time.Duration { return max(time.Until(l.fullAt), 0) }
