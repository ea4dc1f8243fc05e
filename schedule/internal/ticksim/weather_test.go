package ticksim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// weather makes nodes fail, a minority at a time.
type weather struct {
	*world
	mu   sync.Mutex // guards rand
	rand *rand.Rand
}

// votesAgain waits until a restarted node votes again. Its wait begins with the first contact. If
// nobody had noticed that it was gone, that may only be at the next tick.
func (v *weather) votesAgain(n *fakenode.Node) {
	for {
		node := n.Hash("ql:node")
		from, err := strconv.ParseInt(node["from"], 10, 64)
		if err == nil && node["id"] == n.Identity() && n.Now().UnixMicro() >= from {
			break
		}
		select {
		case <-time.After(time.Second):
		case <-v.over:
			return
		}
	}
	time.Sleep(time.Second)
}

func newWeather(w *world) *weather {
	return &weather{world: w, rand: w.plan.rand(weatherStream)}
}

func (v *weather) run() {
	for {
		select {
		case <-time.After(between(v.rand, 2*time.Minute, 20*time.Minute)):
		case <-v.over:
			return
		}
		if v.changing && v.rand.IntN(2) == 0 {
			v.restartAll()
			continue
		}
		first := v.rand.IntN(len(v.nodes))
		many := 1
		if len(v.nodes) > 3 && v.rand.IntN(2) == 0 {
			many = 2
		}
		var all sync.WaitGroup
		for i := range many {
			all.Go(func() { v.fail((first + i) % len(v.nodes)) })
		}
		all.Wait()
	}
}

// restartAll is a rolling restart of nodes without persistence.
func (v *weather) restartAll() {
	v.counts.event("rolling restarts of empty nodes")
	for _, i := range v.rand.Perm(len(v.nodes)) {
		if !v.isOver() {
			v.failAs(i, restartsEmpty, between(v.rand, time.Second, 5*time.Second))
		}
	}
}

// The ways in which a node fails.
const (
	cutOff = iota // with its memory
	frozen        // it executes what it was sent when it goes on
	restartsWithData
	restartsEmpty
	nodeFaults
)

// fail makes one node fail in a random way.
func (v *weather) fail(i int) {
	v.mu.Lock()
	kind := v.rand.IntN(nodeFaults)
	down := between(v.rand, time.Second, 3*time.Minute)
	v.mu.Unlock()
	v.failAs(i, kind, down)
}

// failAs makes one node fail, and waits until it votes again.
func (v *weather) failAs(i, kind int, down time.Duration) {
	n := v.nodes[i]
	v.counts.nodesFailed.Add(1)
	done := v.account.nodeFails(i, kind >= restartsWithData)
	switch kind {
	case cutOff:
		n.Faults().Partition(true)
		time.Sleep(down)
		n.Faults().Partition(false)
		time.Sleep(time.Second)
	case frozen:
		n.Pause()
		time.Sleep(down)
		n.Resume()
		time.Sleep(time.Second)
	case restartsWithData:
		n.Faults().Down(true)
		time.Sleep(down)
		n.Restart()
		n.Faults().Down(false)
		v.votesAgain(n)
	case restartsEmpty:
		v.counts.nodesForgot.Add(1)
		n.Faults().Down(true)
		time.Sleep(down)
		n.Forget()
		n.Faults().Down(false)
		v.votesAgain(n)
	}
	done()
}

// during reports whether one of the spans meets a time.
func during(all []span, from, to time.Time) bool {
	return slices.ContainsFunc(all, func(s span) bool {
		return s.from.Before(to) && (s.to.IsZero() || s.to.After(from))
	})
}
