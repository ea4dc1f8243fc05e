package goredis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/quorumlock/quorumlock/internal/clock"
	"github.com/quorumlock/quorumlock/internal/redis/fault"
	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
)

const (
	// lookupInterval is the shortest time between the starts of two lookups. It limits the load on
	// a cluster that is failing over.
	lookupInterval = 100 * time.Millisecond
	// maxRouteAge is the age at which Describe renews a route that works. The node thus learns of
	// new members before it needs them.
	maxRouteAge = time.Minute
)

// A lookupOrder says which member a lookup asks first.
type lookupOrder bool

const (
	askPrimaryFirst lookupOrder = true  // the current server answers, and knows of the change
	askOthersFirst  lookupOrder = false // the current server may be down or cut off
)

// A router knows which server is the primary of a node's slot. It looks that up in the background,
// one lookup at a time, because connecting to a member can take longer than a batch may wait.
// Reading the route takes no lock.
type router struct {
	directory directory
	timeout   time.Duration   // of a lookup
	lifetime  context.Context // ends when the node is closed
	cancel    context.CancelFunc

	primary   atomic.Pointer[RedisNode] // nil until a user's client has named one; set under mu
	isCluster atomic.Bool               // a lookup was needed; no cluster command is sent before
	located   atomic.Bool               // a lookup has succeeded
	moved     atomic.Bool               // primary has changed since ClusterNode.Fresh reported it

	mu        sync.Mutex // guards the fields below
	lookup    *lookup    // the latest; nil before the first
	listeners map[*movingListener]bool
}

// A lookup is one search for the primary.
type lookup struct {
	startsAt time.Time
	decided  bool          // its result is in effect; guarded by router.mu
	done     chan struct{} // closed once the subscriptions have moved too
	err      error         // readable once done is closed
}

func newRouter(d directory, timeout time.Duration) *router {
	r := &router{directory: d, timeout: timeout, listeners: make(map[*movingListener]bool)}
	r.lifetime, r.cancel = context.WithCancel(context.Background())
	return r
}

// server returns the current primary. If none is known yet, it waits for a lookup.
func (r *router) server(ctx context.Context) (*RedisNode, error) {
	if server := r.primary.Load(); server != nil {
		return server, nil
	}
	r.lookUp(askOthersFirst)
	return r.await(ctx, nil)
}

// lookUp starts a lookup unless one is in progress. Call it only for a member of a cluster.
func (r *router) lookUp(order lookupOrder) {
	r.isCluster.Store(true)
	r.mu.Lock()
	defer r.mu.Unlock()
	last, next := r.lookup, &lookup{startsAt: time.Now(), done: make(chan struct{})}
	if last != nil && !last.decided {
		return
	}
	if last != nil && next.startsAt.Sub(last.startsAt) < lookupInterval {
		next.startsAt = last.startsAt.Add(lookupInterval)
	}
	r.lookup = next
	go r.run(next, last, order)
}

// redirected is like lookUp, for a server that says that it may not be the primary. It does nothing
// if the node has left that server meanwhile.
func (r *router) redirected(by *RedisNode) {
	if r.primary.Load() == by {
		r.lookUp(askPrimaryFirst)
	}
}

// recheck is like lookUp, but does nothing unless the node is known to be a cluster.
func (r *router) recheck(order lookupOrder) {
	if r.isCluster.Load() {
		r.lookUp(order)
	}
}

// refreshIfOld starts a lookup if the latest one is older than maxRouteAge.
func (r *router) refreshIfOld() {
	r.mu.Lock()
	old := r.lookup != nil && time.Since(r.lookup.startsAt) > maxRouteAge
	r.mu.Unlock()
	if old {
		r.lookUp(askPrimaryFirst)
	}
}

// await waits until the latest lookup or ctx ends, and returns the primary. It does not wait if
// that is already another server than old. Call lookUp first.
func (r *router) await(ctx context.Context, old *RedisNode) (*RedisNode, error) {
	r.mu.Lock()
	l, server := r.lookup, r.primary.Load()
	r.mu.Unlock()
	if server != old {
		return server, nil
	}
	select {
	case <-l.done:
		return r.primary.Load(), l.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: still looking for the primary in the Redis Cluster",
			fault.ErrTimeout)
	}
}

// run performs a lookup, and moves the node to the server that it finds. It first waits for the
// previous lookup, if there is one, so that moves do not overlap.
func (r *router) run(l, previous *lookup, order lookupOrder) {
	defer close(l.done)
	if previous != nil {
		<-previous.done
	}
	if wait := time.Until(l.startsAt); wait > 0 {
		clock.Sleep(r.lifetime, wait)
	}
	server, err := r.find(order)
	if err != nil {
		// Opaque: an error reply would pass for the node's reply to the caller's own command.
		l.err = fmt.Errorf("cannot find the primary in the Redis Cluster: %w",
			redisnode.OpaqueError{Cause: err})
		r.mu.Lock()
		defer r.mu.Unlock()
		l.decided = true
		return
	}
	l.err = r.moveTo(server, l)
}

// find asks the directory, and recovers from a panic in go-redis or in a user's hook.
func (r *router) find(order lookupOrder) (server *RedisNode, err error) {
	defer redisnode.RecoverAsError(&err)
	if r.lifetime.Err() != nil {
		return nil, redis.ErrClosed
	}
	ctx, cancel := context.WithTimeout(r.lifetime, r.timeout)
	defer cancel()
	return r.directory.findPrimary(ctx, r.primary.Load(), order)
}

// moveTo makes the server that a lookup has found the primary. It moves the subscriptions there,
// and closes the old server's connections.
func (r *router) moveTo(server *RedisNode, found *lookup) error {
	r.mu.Lock()
	found.decided = true
	old := r.primary.Load()
	if old == server {
		r.located.Store(true)
		r.mu.Unlock()
		return nil
	}
	if r.lifetime.Err() != nil {
		r.mu.Unlock()
		return errors.Join(redis.ErrClosed, server.Close())
	}
	if old != nil {
		server.noReplID.Store(old.noReplID.Load()) // members run the same software
	}
	r.primary.Store(server)
	r.moved.Store(old != nil)
	r.located.Store(true)
	listeners := slices.Collect(maps.Keys(r.listeners))
	r.mu.Unlock()
	for _, l := range listeners {
		l.moveTo(server)
	}
	if old != nil {
		old.Close()
	}
	return nil
}

// listen opens a subscription at the primary, or as soon as one is known.
func (r *router) listen(onEvent func(redisnode.Event)) redisnode.Listener {
	l := &movingListener{onEvent: onEvent, channels: make(map[string]bool)}
	l.onClose = func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.listeners, l)
	}
	r.mu.Lock()
	r.listeners[l] = true
	server := r.primary.Load()
	if server != nil {
		l.attach(server)
	}
	r.mu.Unlock()
	if server == nil {
		r.lookUp(askOthersFirst)
	}
	return l
}

// close ends a lookup in progress, and closes all connections that the node has made.
func (r *router) close() error {
	r.mu.Lock()
	r.cancel()
	server := r.primary.Load()
	r.mu.Unlock()
	r.directory.close()
	if server == nil {
		return nil
	}
	return server.Close()
}
