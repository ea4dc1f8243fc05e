package inspect

import (
	"context"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/schedule/internal/nodes/jobstore"
)

const (
	// cacheTTL is how long the result of a read is reused before the nodes are read again.
	cacheTTL = time.Second
	// historyAgePerJob is how long the histories are reused for each job: 20 s for 100,000 jobs.
	// Otherwise one open page would keep the replica and the nodes reading without a break.
	historyAgePerJob = 200 * time.Microsecond
	// unresponsiveAfter is how long the page waits for a node before showing it as not answering.
	unresponsiveAfter = 150 * time.Millisecond
	// A request waits shortWait for the current read, then falls back to the previous result. If
	// that result is older than maxFallbackAge, the request waits up to maxWait, because reading
	// thousands of jobs takes seconds.
	shortWait      = time.Second
	maxFallbackAge = 10 * time.Second
	maxWait        = 5 * time.Second
	// checkHeadStart is how long the history reads wait for the node checks. A check queued behind
	// other requests would measure two round trips.
	checkHeadStart = 10 * time.Millisecond
)

// A Replica is what a Cache needs to know about its Scheduler.
type Replica interface {
	// Now returns the time by the nodes' clocks.
	Now() time.Time
	// LocalNames returns the names of this replica's jobs, in no particular order.
	LocalNames() []string
	// MayOverlap reports whether a job's tick without a result may still be running.
	MayOverlap(name string) bool
}

// A Cache reads from the nodes and keeps the results for all handlers of one Scheduler. Its methods
// may be called concurrently.
type Cache struct {
	store   *jobstore.Store
	replica Replica

	localRefresh  refresher // node checks and local jobs
	othersRefresh refresher // all other jobs
	jobRefresh    refresher // node checks and one local job
	probeRefresh  refresher

	mu     sync.Mutex  // guards the fields below
	checks []nodeCheck // one for each node
	local  Histories   // of this replica's jobs
	list   JobList
	others Histories // of some listed jobs that this replica does not have

	lastJob string // the job that readJob has read last, unless that failed
}

// NewCache returns an empty Cache. It reads nothing, and needs no closing.
func NewCache(store *jobstore.Store, replica Replica) *Cache {
	return &Cache{store: store, replica: replica, checks: make([]nodeCheck, store.Nodes().Len())}
}

// RefreshLocal reads the nodes' state and this replica's jobs if the cache has expired, and reports
// whether the cache is current. It blocks for at most maxWait, or shortWait without a quorum, or
// until ctx ends.
func (c *Cache) RefreshLocal(ctx context.Context) (current bool) {
	readAt := func() time.Time { return c.Local().At }
	return c.awaitRead(ctx, c.localRefresh.start(c.readLocal), shortWait, readAt)
}

// RefreshAll is like RefreshLocal, but also reads the other jobs that the nodes list. Without a
// quorum it blocks for at most unresponsiveAfter.
func (c *Cache) RefreshAll(ctx context.Context) (current bool) {
	read := c.othersRefresh.start(func() {
		<-c.localRefresh.start(c.readLocal)
		c.readOthers()
	})
	return c.awaitRead(ctx, read, unresponsiveAfter, func() time.Time {
		_, others := c.Others()
		return others.At
	})
}

// awaitRead waits for a read to finish. It reports whether the read has finished or the previous
// result is recent enough.
func (c *Cache) awaitRead(
	ctx context.Context, read <-chan struct{}, firstWait time.Duration, readAt func() time.Time,
) bool {
	switch {
	case await(ctx, read, firstWait):
		return true
	case !c.hasQuorum():
		return false
	case await(ctx, read, shortWait-firstWait):
		return true
	}
	previousIsRecent := c.replica.Now().Sub(readAt()) < maxFallbackAge
	return previousIsRecent || await(ctx, read, maxWait-shortWait)
}

// Local returns the cached histories of this replica's jobs.
func (c *Cache) Local() Histories {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.local
}

// readLocal checks the nodes and reads the histories of this replica's jobs.
func (c *Cache) readLocal() {
	checked := c.startChecks()
	// A check that takes longer continues, and Nodes shows its node as not answering.
	defer await(context.Background(), checked, unresponsiveAfter)
	names, old := c.replica.LocalNames(), c.Local()
	if n := len(old.Jobs); KeepsLonger(n) && !old.Failed && time.Since(old.ended) < HistoryTTL(n) {
		return
	}
	fresh := c.readHistories(names, old)
	if len(names) == 0 { // without jobs, only the checks show whether a majority answers
		if !await(context.Background(), checked, unresponsiveAfter) && !c.majorityAnswers() {
			<-checked
		}
		if !c.majorityAnswers() {
			fresh.At = old.At
			fresh.Failed = true
		}
	}
	c.mu.Lock()
	c.local = fresh
	c.mu.Unlock()
}

// HistoryTTL returns how long the histories of the given number of jobs are reused.
func HistoryTTL(jobs int) time.Duration { return time.Duration(jobs) * historyAgePerJob }

// KeepsLonger reports whether the histories of so many jobs are reused for more than cacheTTL.
func KeepsLonger(jobs int) bool { return HistoryTTL(jobs) > cacheTTL }
