package redlock_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/fixture"
	"github.com/quorumlock/quorumlock/internal/testing/long"
	"github.com/quorumlock/quorumlock/redlock"
)

// Under load, requests go to a preferred majority of the nodes first. A lock that is released
// before it is sent to the other nodes is never sent to them.

// maxLag is the longest time until the other nodes have a lock, including the round trip.
const maxLag = 25*time.Millisecond + 10*time.Millisecond

// A load is 64 callers that lock and unlock their own names as fast as the nodes allow.
type load struct {
	pairs  atomic.Int64
	ending atomic.Bool
	all    sync.WaitGroup
}

// putLoad starts a load. Each node takes the duration effort per command.
func putLoad(f *fixture.Fake, u *fixture.User, effort time.Duration) *load {
	f.Helper()
	for _, n := range f.Nodes {
		n.Faults().ProcessingTime(effort)
	}
	l := &load{}
	for i := range 64 {
		l.all.Go(func() {
			for j := 0; !l.ending.Load(); j++ {
				lock, err := u.Lock(f.Context(), fmt.Sprint("load-", i, "-", j%8))
				if err != nil {
					f.Error(err)
					return
				}
				if err := lock.Unlock(f.Context()); err != nil {
					f.Error(err)
					return
				}
				l.pairs.Add(1)
			}
		})
	}
	time.Sleep(2 * maxLag)
	return l
}

func (l *load) end() {
	l.ending.Store(true)
	l.all.Wait()
}

// during returns the number of lock-unlock pairs that complete within the next d.
func (l *load) during(d time.Duration) int64 {
	before := l.pairs.Load()
	time.Sleep(d)
	return l.pairs.Load() - before
}

func TestUnderLoadReleasedLocksSkipOtherNodes(t *testing.T) {
	t.Parallel()
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		acquires := func() (sum int64) {
			for _, n := range f.Nodes {
				sum += int64(n.Count("acquire"))
			}
			return sum
		}
		l := putLoad(f, u, 20*time.Microsecond)
		before := acquires()
		pairs := l.during(time.Second)
		sent := acquires() - before
		l.end()
		if sent < 3*pairs*95/100 || sent > 4*pairs {
			t.Errorf("%d acquires for %d locks, want little more than a majority per lock", sent, pairs)
		}
		time.Sleep(2 * maxLag)
		for i := range 64 {
			f.WantKeys(fmt.Sprint("load-", i, "-0"), 0)
		}
	})
}

func TestUnderLoadAHeldLockIsOnAllNodesSoon(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		load := putLoad(f, u, 20*time.Microsecond)
		for i := range long.Size(5, 1) {
			l := f.MustLock(u, fmt.Sprint("k", i))
			time.Sleep(maxLag)
			f.WantKeys(l.Name(), 5)
			f.WantErr(l.Extend(f.Context()))
			f.WantErr(l.Unlock(f.Context()))
			time.Sleep(2 * maxLag)
			f.WantKeys(l.Name(), 0)
		}
		load.end()
	})
}

// The request for a short lock goes to the other nodes early, when half of its timeout has passed.
func TestUnderLoadAShortLockIsOnAllNodesInTime(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		load := putLoad(f, u, 50*time.Microsecond) // the other nodes get a batch every 25 ms
		for i := range long.Size(20, 2) {
			l := f.MustLock(u, fmt.Sprint("short", i), redlock.WithTTL(80*time.Millisecond),
				redlock.WithoutRenewal())
			time.Sleep(15 * time.Millisecond) // the request timeout is 20 ms
			f.WantKeys(l.Name(), 5)
			f.WantErr(l.Unlock(f.Context()))
		}
		load.end()
	})
}

// The test tries every node, because any of them may be preferred.
func TestUnderLoadANodeFailureCausesLittleDelay(t *testing.T) {
	t.Parallel()
	for what, breakNode := range map[string]func(n *fakenode.Node){
		"is paused":           (*fakenode.Node).Pause, // below NodeTimeout, so not yet known to fail
		"replies with errors": func(n *fakenode.Node) { n.Refuse("OOM command not allowed") },
		"lost its data":       (*fakenode.Node).RestartEmpty,
	} {
		for node := range long.Size(5, 1) {
			t.Run(fmt.Sprint(what, "/", node), func(t *testing.T) {
				t.Parallel()
				fixture.InBubble(t, 5, func(f *fixture.Fake) {
					u := f.User(redlock.Config{})
					load := putLoad(f, u, 50*time.Microsecond)
					const span = 150 * time.Millisecond
					before := load.during(span)
					breakNode(f.Nodes[node])
					time.Sleep(2 * maxLag) // the node is replaced by then, and stays replaced
					after := load.during(span)
					f.Nodes[node].Resume()
					if after < before*9/10 {
						t.Errorf("%d locks in %v with node %d, %d before", after, span, node, before)
					}
					load.end()
				})
			})
		}
	}
}

// Another client's keys are on two nodes, which may or may not be preferred. A majority is still
// free.
func TestUnderLoadAFewKeysOfAnotherClientCauseNoDelay(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		load := putLoad(f, u, 10*time.Microsecond) // a lock queues behind batches for up to 5 ms
		for first := range long.Size(5, 1) {
			for _, n := range []*fakenode.Node{f.Nodes[first], f.Nodes[(first+1)%5]} {
				n.Set("k", "another's", time.Hour)
			}
			for range 5 {
				began := time.Now()
				l := f.MustLock(u, "k")
				f.WantTook(began, 0, 8*time.Millisecond)
				f.WantErr(l.Unlock(f.Context()))
				f.WantTook(began, 0, 16*time.Millisecond)
			}
			for _, n := range f.Nodes {
				n.Delete("k")
			}
		}
		load.end()
	})
}

// The quarantine of a node that lost its data starts when the node is asked for a vote. Every node
// must therefore be asked regularly, even if all locks are released before they reach the nodes
// that are not preferred.
func TestUnderLoadEveryNodeIsAskedRegularly(t *testing.T) {
	t.Parallel()
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		for _, n := range f.Nodes {
			n.Faults().DelayReplies(fakenode.Fixed(100 * time.Microsecond))
		}
		u := f.User(redlock.Config{})
		for range 20 {
			before := make([]int, len(f.Nodes))
			for i, n := range f.Nodes {
				before[i] = n.Count("acquire")
			}
			for began := time.Now(); time.Since(began) < 2*maxLag; {
				f.WantErr(f.MustLock(u, "k").Unlock(f.Context()))
			}
			for i, n := range f.Nodes {
				if n.Count("acquire") == before[i] {
					f.Fatalf("node %d was not asked for a vote in %v", i, 2*maxLag)
				}
			}
		}
	})
}

// A lock that WithMinHold keeps after Unlock reaches all nodes.
func TestUnderLoadAMinHoldIsOnAllNodes(t *testing.T) {
	t.Parallel()
	long.Test(t)
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		load := putLoad(f, u, 20*time.Microsecond)
		l := f.MustLock(u, "k", redlock.WithMinHold(time.Second))
		f.WantErr(l.Unlock(f.Context()))
		time.Sleep(2 * maxLag)
		f.WantKeys("k", 5)
		load.end()
	})
}

func TestWithoutLoadALockIsOnAllNodesAtOnce(t *testing.T) {
	t.Parallel()
	fixture.InBubble(t, 5, func(f *fixture.Fake) {
		u := f.User(redlock.Config{})
		putLoad(f, u, 20*time.Microsecond).end()
		time.Sleep(2 * maxLag)
		began := time.Now()
		l := f.MustLock(u, "k")
		synctest.Sleep(time.Millisecond)
		f.WantKeys("k", 5)
		f.WantTook(began, 0, 2*time.Millisecond)
		f.WantErr(l.Unlock(f.Context()))
	})
}

// Callers wait for the preferred nodes, so the nearest nodes must become preferred, regardless of
// the initial random choice.
func TestUnderLoadTheNearNodesArePreferred(t *testing.T) {
	t.Parallel()
	long.Test(t)
	for range 10 {
		fixture.InBubble(t, 5, func(f *fixture.Fake) {
			for i, n := range f.Nodes {
				trip := 200 * time.Microsecond
				if i >= 3 {
					trip = 500 * time.Microsecond
				}
				n.Faults().DelayReplies(fakenode.Jitter(uint64(i), trip*3/4, trip*5/4))
			}
			u := f.User(redlock.Config{})
			f.WarmUp(u)
			const pairs = 1000
			for range pairs {
				f.WantErr(f.MustLock(u, "k").Unlock(f.Context()))
			}
			for i, n := range f.Nodes[3:] {
				if asked := n.Count("acquire"); asked > pairs/4 {
					t.Errorf("node %d, which is far, was asked %d times for %d locks", 3+i, asked, pairs)
				}
			}
		})
	}
}
