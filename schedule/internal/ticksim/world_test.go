package ticksim

import (
	"fmt"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// A world has the nodes and replicas of one night.
type world struct {
	*plan
	account *account
	counts  *counts
	nodes   []*fakenode.Node
	outages []span
	slots   []*slot
	over    chan struct{}  // closed when nothing fails any more
	dying   sync.WaitGroup // processes that are taken down
	from    time.Time      // ticks after this have to run
}

const (
	warmUp   = time.Minute     // until the nodes vote, and every replica knows the time
	coolDown = 3 * time.Minute // without faults, at the end

	mostToClose = 15 * time.Minute // after the end: another attempt of the longest run
)

// build makes the nodes.
func (w *world) build() {
	r := w.rand(planStream + 100)
	for i := range w.plan.nodes {
		n := fakenode.New(fmt.Sprintf("node-%d:6379", i))
		n.StepClock(between(r, -5*time.Millisecond, 5*time.Millisecond))
		n.Faults().DelayRequests(fakenode.Jitter(r.Uint64(), 0, w.way))
		n.Faults().DelayReplies(fakenode.Jitter(r.Uint64(), 0, w.way))
		n.OnExecuted(func(e fakenode.Executed) { w.account.executed(i, e) })
		w.nodes = append(w.nodes, n)
	}
}

// run runs a night in the caller's bubble, and returns all faults.
func (p *plan) run(counts *counts) []string {
	w := &world{plan: p, counts: counts, outages: p.planOutages(), over: make(chan struct{})}
	w.account = newAccount(w)
	time.Sleep(time.Until(p.noon.Add(-warmUp - 17*time.Second)))
	w.build()
	for i := range p.replicas {
		w.slots = append(w.slots, newSlot(w, i, p.firstConfig()))
	}
	time.Sleep(time.Until(p.noon))
	w.from = time.Now()
	var trouble sync.WaitGroup
	trouble.Go(w.read)
	if !p.calm {
		for _, s := range w.slots {
			trouble.Go(s.live)
		}
		trouble.Go(newWeather(w).run)
	}
	if p.changing {
		trouble.Go(newOperator(w).run)
		trouble.Go(w.account.sampleSchedules)
	}
	time.Sleep(p.length - coolDown)
	close(w.over)
	trouble.Wait()
	time.Sleep(time.Until(p.noon.Add(p.length + 40*time.Second)))
	for end := p.noon.Add(p.length); !p.changing && !w.account.allClosed(end) &&
		time.Since(end) < mostToClose; {
		time.Sleep(time.Minute)
	}
	w.readOnce()
	for _, s := range w.slots {
		s.now.redeploy()
	}
	w.dying.Wait()
	if p.changing {
		return w.account.checkDeploys()
	}
	return w.account.close(p.noon.Add(p.length))
}
