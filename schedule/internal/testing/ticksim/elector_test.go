package ticksim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/redis/redisnode"
	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
	"github.com/quorumlock/quorumlock/schedule"
)

// An Elector's guard must be shorter than the interval, and longer than the timer delay. The
// clocks differ by less than a quarantine, because the nodes lose their data.
const (
	electors        = 5
	guard           = schedule.DefaultGuard
	electorSkew     = 3 * time.Second // of a replica's clock, in either direction
	maxTimerDelay   = 40 * time.Millisecond
	maxLogBlock     = time.Minute
	interval        = time.Second
	electorDuration = 15 * time.Minute // virtual time per seed
)

// An electorCluster has replicas that ask at every tick whether they are the leader.
type electorCluster struct {
	*cluster
	totals *electorCounts
	fired  sync.Map // the replica that fired each tick
	mu     sync.Mutex
	errs   []string // guarded by mu
	term   heldTerm // of the newest leader; guarded by mu
}

// electorCounts holds the totals of all simulations in TestElectors.
type electorCounts struct {
	due, fired, twice          atomic.Int64
	asked, held, undecided     atomic.Int64
	late                       atomic.Int64 // ticks fired later than the guard covers
	terms                      atomic.Int64 // how often a replica became the leader
	crashes, freezes           atomic.Int64
	resigned, closed           atomic.Int64
	nodesFailed, nodesLostData atomic.Int64
}

func (c *electorCounts) String() string {
	return fmt.Sprintf("ticks due=%d fired=%d twice=%d, too late=%d\n"+
		"IsLeader calls=%d: not leader=%d, undecided=%d; leader changes=%d\n"+
		"replicas: crashes=%d freezes=%d resigned=%d closed=%d; nodes: failed=%d restarted empty=%d",
		c.due.Load(), c.fired.Load(), c.twice.Load(), c.late.Load(), c.asked.Load(), c.held.Load(),
		c.undecided.Load(), c.terms.Load(), c.crashes.Load(), c.freezes.Load(), c.resigned.Load(),
		c.closed.Load(), c.nodesFailed.Load(), c.nodesLostData.Load())
}

// A candidate is one process of a replica with an Elector.
type candidate struct {
	cluster         *electorCluster
	name            string
	client          *redlock.Client
	elector         *schedule.Elector
	clock           *skewedClock
	links           []*fakenode.Link
	timerRand       *rand.Rand   // draws the delay of each timer
	frozenUntil     atomic.Int64 // when a freeze ends, in Unix ns
	logBlockedUntil atomic.Int64 // likewise
	dead            atomic.Bool
	gone            chan struct{} // closed when dead is set
	once            sync.Once
}

func (cl *electorCluster) candidate(name string, rng *rand.Rand) *candidate {
	c := &candidate{cluster: cl, name: name, clock: &skewedClock{}, gone: make(chan struct{}),
		timerRand: rand.New(rand.NewPCG(rng.Uint64(), 0))}
	c.clock.offset.Store(int64(between(rng, -electorSkew, electorSkew)))
	var nodes []redisnode.Node
	for _, n := range cl.nodes {
		link := n.Link()
		link.Faults().DelayRequests(c.frozenFor)
		link.Faults().DelayReplies(c.frozenFor)
		c.links, nodes = append(c.links, link), append(nodes, link)
	}
	log := slog.New(blockingLog{cl.trace.Logger(name).Handler(), &c.logBlockedUntil})
	c.client = newClient(redlock.Config{Identity: name, Logger: log}, nodes, c.clock)
	var err error
	c.elector, err = schedule.NewElector(c.client, "cron", schedule.WithLeaseTTL(4*time.Second),
		schedule.WithGuard(guard), schedule.WithOnChange(func(leading bool) {
			if leading {
				cl.totals.terms.Add(1)
			}
		}))
	if err != nil {
		panic(err)
	}
	cl.background.Go(c.runTicks)
	return c
}

// frozenFor returns how much longer the process is frozen.
func (c *candidate) frozenFor() time.Duration {
	return max(0, time.Until(time.Unix(0, c.frozenUntil.Load())))
}

// runTicks imitates gocron. At every tick of the replica's clock it calls IsLeader, and fires the
// tick if the replica leads. After a freeze it handles the first tick that was due, and drops the
// rest.
func (c *candidate) runTicks() {
	for at := c.now().Truncate(interval); ; {
		at = at.Add(interval)
		if now := c.now(); at.Before(now.Add(-interval)) {
			at = now.Truncate(interval)
		}
		if !c.sleep(at.Sub(c.now()) + between(c.timerRand, 0, maxTimerDelay)) {
			return
		}
		c.cluster.totals.asked.Add(1)
		late := c.now().Sub(at)
		err := c.elector.IsLeader(context.Background())
		if !c.sleep(0) {
			return
		}
		c.checkTerm()
		switch {
		case err == nil && late > maxTimerDelay: // the process was frozen, which no guard covers
			c.cluster.totals.late.Add(1)
		case err == nil:
			c.cluster.fire(at, c.name)
		case errors.Is(err, redlock.ErrHeld):
			c.cluster.totals.held.Add(1)
		default:
			c.cluster.totals.undecided.Add(1)
		}
	}
}

func (c *candidate) now() time.Time { return c.clock.Now().Time() }

// sleep waits for d, or longer if the process is frozen. It returns false if the process has ended.
func (c *candidate) sleep(d time.Duration) bool {
	for ; d > 0; d = c.frozenFor() {
		timer := time.NewTimer(d)
		select {
		case <-timer.C:
		case <-c.gone:
			timer.Stop()
			return false
		}
	}
	return !c.dead.Load()
}

func (cl *electorCluster) fire(at time.Time, by string) {
	cl.totals.fired.Add(1)
	cl.trace.Printf(by, "fires the tick of %v", at.UTC())
	if first, twice := cl.fired.LoadOrStore(at.UnixMilli(), by); twice {
		cl.totals.twice.Add(1)
		cl.mu.Lock()
		defer cl.mu.Unlock()
		cl.errs = append(cl.errs, fmt.Sprintf("tick %s fired by %v and by %s",
			at.UTC().Format(time.TimeOnly), first, by))
	}
}

// stop ends the process. After a crash, the lease lasts until its TTL expires. Otherwise the
// process releases the lease first.
func (c *candidate) stop(crash bool) {
	c.once.Do(func() {
		c.cluster.trace.Printf(c.name, "stops, crash: %v", crash)
		if crash {
			for _, l := range c.links {
				l.Faults().Partition(true)
			}
		} else {
			_ = c.elector.Close()
		}
		c.dead.Store(true)
		close(c.gone)
		c.cluster.background.Go(func() {
			_ = c.elector.Close()
			_ = c.client.Close()
		})
	})
}

// runReplica runs one replica and keeps injecting faults into it, most of them close to a tick.
func (cl *electorCluster) runReplica(index int) {
	rng := cl.rand(uint64(replicaStream + index))
	for generation := 1; ; generation++ {
		c := cl.candidate(fmt.Sprintf("e%d.%d", index, generation), rng)
		for !c.dead.Load() {
			delay := between(rng, time.Second, 40*time.Second)
			tick := time.Now().Add(delay).Truncate(interval)
			near := between(rng, -guard, guard)
			select {
			case <-time.After(time.Until(tick.Add(near))):
				cl.injectFault(c, rng)
			case <-cl.over:
				c.stop(false)
				return
			}
		}
		time.Sleep(between(rng, time.Millisecond, 10*time.Second))
	}
}

func (cl *electorCluster) injectFault(c *candidate, rng *rand.Rand) {
	if rng.IntN(2) == 0 {
		d := between(rng, time.Second, maxLogBlock)
		defer c.blockLog(d) // afterwards, because a blocked log would hold up the other fault
	}
	switch rng.IntN(5) {
	case 0:
		cl.totals.crashes.Add(1)
		c.stop(true)
	case 1:
		cl.totals.freezes.Add(1)
		c.frozenUntil.Store(time.Now().Add(between(rng, 10*time.Millisecond, 12*time.Second)).UnixNano())
		cl.trace.Printf(c.name, "fault: frozen for %v", c.frozenFor())
	case 2:
		cl.totals.closed.Add(1)
		c.stop(false)
	default:
		cl.totals.resigned.Add(1)
		cl.trace.Printf(c.name, "resigns")
		_ = c.elector.Resign(context.Background())
	}
}

// runElectors simulates the electors of a scenario in the caller's synctest bubble.
func (sc *scenario) runElectors(totals *electorCounts, trace *seeded.Trace) []string {
	cl := &electorCluster{totals: totals, cluster: &cluster{scenario: sc, counts: &counts{},
		trace: trace, over: make(chan struct{})}}
	cl.checker = newChecker(cl.cluster)
	cl.startNodes()
	var injectors sync.WaitGroup
	for i := range electors {
		injectors.Go(func() { cl.runReplica(i) })
	}
	injectors.Go(newNodeFaultInjector(cl.cluster).run)
	injectors.Go(func() { cl.stallNodes(interval, 40) })
	if sc.replays {
		injectors.Go(cl.replayThePast)
	}
	time.Sleep(electorDuration)
	close(cl.over)
	injectors.Wait()
	cl.background.Wait()
	time.Sleep(maxLogBlock) // until the last lines are logged
	totals.due.Add(int64(electorDuration / interval))
	totals.nodesFailed.Add(cl.counts.nodesFailed.Load())
	totals.nodesLostData.Add(cl.counts.nodesLostData.Load())
	return cl.errs
}

// No tick fires twice although the clocks are seconds apart. Around each change of leader some
// ticks do not fire at all; the test only checks that most ticks do. Even seeds also have late
// copies and older snapshots.
func TestElectors(t *testing.T) {
	t.Parallel()
	var totals electorCounts
	first, seeds := seedsOf(t, 4)
	for i := range seeds {
		sc := newScenario(first+i, noonsBeforeClockChange[0])
		sc.replays = sc.seed%2 == 0
		run := func(trace *seeded.Trace) []string { return sc.runElectors(&totals, trace) }
		if lines := seeded.Simulate(t, sc.seed, run); lines != nil {
			t.Errorf("seed %d failed; %s", sc.seed, strings.Join(lines, "\n"))
		}
	}
	t.Log(&totals)
	if fired, due := totals.fired.Load(), totals.due.Load(); fired < due/2 {
		t.Errorf("%d of %d ticks were fired: too few to prove anything", fired, due)
	}
}
