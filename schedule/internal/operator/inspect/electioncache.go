package inspect

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/nodes/backend"
)

// An Election keeps the state of one election for all handlers of an Elector. Its methods may be
// called concurrently.
type Election struct {
	cache   *Cache // checks the nodes
	access  backend.Access
	name    string
	refresh refresher

	mu    sync.Mutex // guards the fields below
	state ElectionState
	at    time.Time // when state was read
}

// NewElection returns an empty Election. It reads nothing, and needs no closing.
func NewElection(cache *Cache, access backend.Access, name string) *Election {
	return &Election{cache: cache, access: access, name: name}
}

// ForScrape reads the nodes' state and the election if the cache has expired. It blocks like
// [Cache.RefreshLocal], and returns the zero State if it has no current one.
func (e *Election) ForScrape(ctx context.Context) ElectionState {
	return e.await(ctx, shortWait)
}

// ForPage is like ForScrape, but blocks like [Cache.RefreshAll].
func (e *Election) ForPage(ctx context.Context) ElectionState {
	return e.await(ctx, unresponsiveAfter)
}

func (e *Election) await(ctx context.Context, firstWait time.Duration) ElectionState {
	current := e.cache.awaitRead(ctx, e.refresh.start(e.read), firstWait, e.readAt)
	if !current {
		return ElectionState{}
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.state
}

func (e *Election) readAt() time.Time {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.at
}

func (e *Election) read() {
	ctx := context.Background()
	checked := e.cache.startChecks()
	state := ReadElection(ctx, e.access, e.name)
	await(ctx, checked, unresponsiveAfter)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.state = state
	e.at = e.cache.replica.Now()
}
