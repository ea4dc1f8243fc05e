package ticksim

import (
	"math/rand/v2"
	"time"
)

// planOutages returns the times in which no replica reaches any node: one in every six hours. Only they
// leave ticks that nobody has claimed, and some leave more than are caught up.
func (p *plan) planOutages() (all []span) {
	r := rand.New(rand.NewPCG(p.seed, uint64(p.noon.Unix())))
	for into := time.Duration(0); into < p.length && !p.calm; into += 6 * time.Hour {
		from := p.noon.Add(into + between(r, time.Minute, 75*time.Minute))
		all = append(all, span{from: from, to: from.Add(between(r, 40*time.Second, 5*time.Minute))})
	}
	return all
}

// reconnects is how long after an outage a replica may still take the nodes for gone.
const reconnects = 10 * time.Second

// inOutage reports whether an outage had effects at any moment between two times.
func (w *world) inOutage(from, to time.Time) bool {
	return during(w.outages, from.Add(-reconnects), to)
}
