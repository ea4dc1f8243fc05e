package quorum

import (
	"testing"
	"testing/synctest"
	"time"
)

// Nodes answer their visits at different times. The next visits are at one moment all the same.
func TestAllNodesAreVisitedTogether(t *testing.T) {
	t.Parallel()
	for maxTTL, every := range map[time.Duration]time.Duration{
		time.Millisecond: 2500 * time.Millisecond,
		6 * time.Second:  5 * time.Second,
		10 * time.Second: 10 * time.Second,
		24 * time.Hour:   10 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &sender{engine: &Engine{began: time.Now()}}
			s.engine.set.MaxTTL = maxTTL
			for i, answer := range []time.Duration{0, time.Millisecond, 0, 2 * time.Second} {
				time.Sleep(answer)
				time.Sleep(s.visitsAfter())
				if got, want := time.Since(s.engine.began), time.Duration(i+1)*every; got != want {
					t.Fatalf("MaxTTL %v: visit %d after %v, want %v", maxTTL, i+1, got, want)
				}
			}
		})
	}
}

// Visit is one steady contact with a node. Nodes in memory get none from a timer.
func (e *Engine) Visit(node int) { e.senders[node].visit() }
