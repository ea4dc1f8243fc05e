package ticksim

import "time"

// stallStream is the random stream of stallNodes.
const stallStream = 7000

// stallNodes keeps stalling all nodes at once, for up to 2 s. A stall starts close to a multiple of
// every, and at most n of them after the last one. The checker does not learn of stalls, so they
// excuse nothing.
func (cl *cluster) stallNodes(every time.Duration, n int) {
	rng := cl.rand(stallStream)
	for {
		tick := time.Now().Truncate(every).Add(every * time.Duration(2+rng.IntN(n-1)))
		select {
		case <-time.After(time.Until(tick) + between(rng, -time.Second/2, time.Second/2)):
		case <-cl.over:
			return
		}
		if cl.checker.hasFailingNode() { // the end of the stall would also end a freeze
			continue
		}
		d := between(rng, 100*time.Millisecond, 2*time.Second)
		cl.stallEnd.Store(time.Now().Add(d).UnixNano())
		cl.trace.Printf("nodes", "fault: stalled for %v", d)
		for _, node := range cl.nodes {
			node.Pause()
		}
		time.Sleep(d)
		for _, node := range cl.nodes {
			node.Resume()
		}
	}
}

func (c *checker) hasFailingNode() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return during(c.nodeFaults, time.Now(), time.Now())
}
