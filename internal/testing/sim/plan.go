package sim

import (
	"math/rand/v2"
	"time"
)

// A Plan is a schedule, as its seed determines it.
type Plan struct {
	Seed    uint64
	Nodes   int
	Clients int
	Actors  int // per client
	Names   int
	Events  int // at least

	TTL         time.Duration // Config.TTL and MaxTTL
	NodeTimeout time.Duration

	Way    time.Duration // how long a message takes at most, without faults
	Storms int           // how often faults change
	Wild   bool          // messages can arrive long after their sender gave up, and twice
	Skew   bool          // clients' wall clocks are wrong, nodes' clocks drift
	Guard  bool          // the clients' restart guard is on; else the nodes guard themselves
	Load   bool          // clients act as under load: a majority of the nodes goes first

	// Amnesia: nodes lose their memory in more ways, and clocks are stepped; see amnesia.go. It
	// needs Guard. Blind: there is no guard at all, to check that two holders are found then.
	Amnesia, Blind bool
}

// Stream numbers of rand.PCG. Each part of a schedule has its own, so that they do not depend on
// each other.
const (
	planStream = iota + 1
	weatherStream
	clockStream
	actorStream // and above
)

func (p *Plan) rand(stream uint64) *rand.Rand { return rand.New(rand.NewPCG(p.Seed, stream)) }

// NewPlan makes the plan of a seed.
func NewPlan(seed uint64) *Plan {
	p := &Plan{Seed: seed}
	r := p.rand(planStream)
	p.Nodes = pick(r, 3, 3, 5, 5, 5, 4, 1)
	p.Clients = 3 + r.IntN(3)
	p.Actors = 1 + r.IntN(2)
	p.Names = pick(r, 1, 1, 2, 3)
	p.Events = 50 + r.IntN(30)
	p.TTL = pick[time.Duration](r, 60, 200, 300, 1000, 10_000, 10_000) * time.Millisecond
	p.NodeTimeout = min(250*time.Millisecond, p.TTL/time.Duration(4+r.IntN(4)))
	p.Way = pick[time.Duration](r, 0, 1, 1, 2, 10) * p.NodeTimeout / 20
	p.Storms = pick(r, 0, 5, 10, 20, 30)
	p.Wild = r.IntN(2) == 0
	p.Skew = r.IntN(2) == 0
	p.Guard = r.IntN(2) == 0
	p.Load = r.IntN(2) == 0
	return p
}

// pick chooses one of what it is given.
func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// upTo returns a random time below d. It has random nanoseconds, so that few things happen at the
// same instant. It is never zero, so that no timer is due when it is armed (golang/go#78156).
func upTo(r *rand.Rand, d time.Duration) time.Duration {
	return max(1, time.Duration(r.Int64N(max(int64(d), 2))))
}
