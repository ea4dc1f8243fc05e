package source

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/notify"
)

// A signal wakes one goroutine. It has capacity 1.
type signal chan struct{}

func (s signal) send() { notify.Wake(s) }

func (s signal) clear() {
	select {
	case <-s:
	default:
	}
}

// await waits for the signal or the timeout, which may be nil. It returns false if ctx has ended.
func (s signal) await(ctx context.Context, timeout <-chan time.Time) bool {
	select {
	case <-s:
	case <-timeout:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// A queue collects values by job name for a goroutine that handles many at once.
type queue[V any] struct {
	added signal

	mu     sync.Mutex // guards the fields below
	names  []string   // in the order of their first value
	values map[string][]V
}

func (q *queue[V]) add(name string, value V) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.values == nil {
		q.values = make(map[string][]V)
	}
	if q.values[name] == nil {
		q.names = append(q.names, name)
	}
	q.values[name] = append(q.values[name], value)
	q.added.send()
}

// take empties the queue, and returns what it held.
func (q *queue[V]) take() (names []string, values map[string][]V) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.added.clear()
	names = q.names
	values = q.values
	q.names = nil
	q.values = nil
	return names, values
}
