package sim

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/seeded"
	"github.com/quorumlock/quorumlock/redlock"
)

// In a scenario with Conditions, all clients call at the same moments, the rushes. The conditions
// worsen around the second.
const (
	rushes       = 3
	rushInterval = 2 * seeded.MaxLead
	turnTime     = 20 * time.Millisecond // for which a waiter holds its lock
)

// racePrefix starts the names that all clients try at the same moment.
const racePrefix = "race-"

// NewProgressScenario returns a scenario with default timeouts and harmless conditions, under which
// each call must succeed and no lock may be lost.
func NewProgressScenario(seed uint64) *Scenario {
	s := &Scenario{Seed: seed, Guard: true}
	r := s.rand(scenarioStream)
	c := seeded.NewConditions(r)
	s.Conditions, s.Nodes, s.Clients, s.TTL = c, len(c.Trips), c.Replicas, c.TTL
	s.NodeTimeout = min(c.TTL/4, 5*time.Second)
	s.Names, s.Actors, s.Slots = pick(r, 1, 1, 4), 1+r.IntN(2), 2+r.IntN(2)
	if r.IntN(100) == 0 {
		s.Names = 100 + r.IntN(100)
	}
	return s
}

// hasConditions reports whether the scenario is one of NewProgressScenario.
func (s *Scenario) hasConditions() bool { return s.Conditions.Replicas > 0 }

// A contest makes the clients of a cluster race for free names, and wait for a lock and for slots.
type contest struct {
	*cluster
	first   time.Time      // of the rushes
	waiting sync.WaitGroup // until each client has made all its calls, and they have returned

	mu        sync.Mutex      // guards the fields below
	winners   map[string]int  // by the name of each race
	undecided map[string]bool // the races in which a contender got ErrNoQuorum
}

// A contender is a client in a contest.
type contender struct {
	*contest
	client  *client
	ctx     context.Context // ends when the client begins to stop
	cancel  context.CancelFunc
	working sync.WaitGroup // until it has released all locks
}

// runContest runs a scenario with Conditions.
func (cl *cluster) runContest() {
	c := &contest{cluster: cl, first: time.Now().Add(time.Second), winners: make(map[string]int),
		undecided: make(map[string]bool)}
	second := c.first.Add(rushInterval)
	var contenders []*contender
	for i := range cl.clients {
		contenders = append(contenders, c.enter(i))
	}
	var others sync.WaitGroup
	others.Go(cl.checkPeriodically)
	others.Go(func() {
		time.Sleep(time.Until(second.Add(cl.Conditions.Onset)))
		cl.Conditions.Worsen(cl.rand(faultStream), cl.nodes, cl.checker.trace, cl.done)
	})
	if cl.Conditions.Deploy {
		time.Sleep(time.Until(second.Add(cl.Conditions.DeployOnset)))
		c.deploy(contenders)
	}
	c.waiting.Wait()
	time.Sleep(cl.TTL) // a lock that cannot be renewed is lost by then
	for _, p := range contenders {
		p.stop()
	}
	close(cl.done)
	others.Wait()
	time.Sleep(time.Minute) // until all messages have arrived
	for name, n := range c.winners {
		switch {
		case n > 0:
		case c.undecided[name], c.lookedHeld(name):
			c.judgeNoWinner(name)
		default:
			cl.checker.violation("no contender won %s, and all got ErrHeld", name)
		}
	}
}

// deploy replaces one contender after the other.
func (c *contest) deploy(contenders []*contender) {
	for i, old := range contenders {
		next, err := c.newClient(fmt.Sprint("c", len(c.clients)+1))
		if err != nil {
			c.checker.violation("%v", err)
			return
		}
		c.clients = append(c.clients, next)
		contenders[i] = c.enter(len(c.clients) - 1)
		time.Sleep(seeded.DeployOverlap)
		old.stop()
	}
}

// enter makes client i take part in the remaining rushes. It is up to half a round trip late for
// each, so that the nodes see the contenders in different orders.
func (c *contest) enter(i int) *contender {
	p, r := &contender{contest: c, client: c.clients[i]}, c.rand(actorStream+uint64(i))
	p.client.clock.offset.Store(int64(c.Conditions.Skew(r)))
	p.ctx, p.cancel = context.WithCancel(context.Background())
	for rush := range rushes {
		late := pick(r, 0, 0, upTo(r, c.Conditions.Trips[0]/2))
		at := c.first.Add(time.Duration(rush)*rushInterval + late)
		if !at.After(time.Now()) {
			continue
		}
		for n := range c.Names {
			p.callAt(at, func() { p.race(fmt.Sprintf("%s%d-%d", racePrefix, rush, n)) })
		}
		for range c.Actors {
			p.callAt(at, func() { p.awaitLock(fmt.Sprint("queue-", rush)) })
			p.callAt(at, func() { p.awaitSlot(fmt.Sprint("slots-", rush)) })
		}
	}
	return p
}

// callAt makes a call in the background at a time, unless the contender stops first.
func (p *contender) callAt(at time.Time, call func()) {
	p.waiting.Add(1)
	p.working.Go(func() {
		defer p.waiting.Done()
		select {
		case <-time.After(time.Until(at)):
			p.events.Add(1)
			call()
		case <-p.ctx.Done():
		}
	})
}

// race tries a free name. The winner holds it until it stops.
func (p *contender) race(name string) {
	l, err := p.client.TryLock(context.Background(), name)
	p.checker.record(p.client.name, "try "+name, err)
	wins := 0
	switch {
	case err == nil:
		wins = 1
		p.won(l)
		p.working.Go(func() {
			<-p.ctx.Done()
			p.unlock(l)
		})
	case errors.Is(err, redlock.ErrHeld):
		p.counts.Held.Add(1)
	case errors.Is(err, redlock.ErrNoQuorum): // the winner's majority may include a failed node
		p.counts.NoQuorum.Add(1)
	default:
		p.checker.violation("%s: try %s: unexpected kind of error: %v", p.client.name, name, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.winners[name] += wins
	p.undecided[name] = p.undecided[name] || errors.Is(err, redlock.ErrNoQuorum)
}

func (p *contender) awaitLock(name string) {
	p.takeTurn(name, func(ctx context.Context) (*redlock.Lock, error) {
		return p.client.Lock(ctx, name)
	})
}

func (p *contender) awaitSlot(name string) {
	p.takeTurn(name, func(ctx context.Context) (*redlock.Lock, error) {
		return p.client.LockAny(ctx, redlock.Slots(name, p.Slots))
	})
}

// takeTurn waits for a lock, and holds it briefly.
func (p *contender) takeTurn(name string, lock func(context.Context) (*redlock.Lock, error)) {
	ctx, cancel := context.WithTimeout(p.ctx, p.maxWait())
	defer cancel()
	l, err := lock(ctx)
	p.checker.record(p.client.name, "lock "+name, err)
	switch {
	case err == nil:
		p.won(l)
		time.Sleep(turnTime)
		p.unlock(l)
	case p.ctx.Err() != nil:
		p.counts.Canceled.Add(1)
	default:
		p.requireProgress(p.client.name, "did not get its turn at "+name, err)
	}
}

// maxWait returns the time within which all waiters of a rush must have had their turn. It allows
// for one try that times out, and for a race before each turn.
func (c *contest) maxWait() time.Duration {
	waiters := time.Duration((c.Clients + 1) * c.Actors) // a deploy adds a client
	return 2*c.NodeTimeout + waiters*(turnTime+8*c.Conditions.Round())
}

func (p *contender) won(l *redlock.Lock) {
	p.checker.won(l, p.client.name, p.TTL)
	p.counts.Wins.Add(1)
}

func (p *contender) unlock(l *redlock.Lock) {
	err := l.Unlock(context.Background())
	p.checker.record(p.client.name, "unlock "+l.Name(), err)
	switch {
	case err == nil:
		p.counts.Unlocks.Add(1)
	case errors.Is(err, redlock.ErrLost): // the Observer passes each loss to judgeLoss
	default:
		p.requireProgress(p.client.name, "cannot unlock "+l.Name(), err)
	}
}

// stop ends the contender's waits, releases its locks and closes its client.
func (p *contender) stop() {
	p.checker.record(p.client.name, "stops", nil)
	p.cancel()
	p.working.Wait()
	p.checker.record(p.client.name, "close", p.client.Close())
}
