package seeded

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorumlock/quorumlock/internal/testing/fakenode"
)

// Conditions combine things that are each harmless. A majority of the nodes always answers and no
// replica crashes, so all work must go on. The conditions worsen once, around a busy moment such as
// a tick.
type Conditions struct {
	Replicas int
	TTL      time.Duration   // of the replicas' clients
	Trips    []time.Duration // the round trip of each node
	Jitter   float64         // the largest share of its delay by which a message is faster
	MaxSkew  time.Duration   // of each clock, in either direction

	Onset    time.Duration // of Fault and Slowdown, from the busy moment
	Fault    Fault
	Minority []int         // the nodes that have the Fault
	Slowdown time.Duration // added to all round trips

	Deploy      bool          // all replicas are replaced, one after the other
	DeployOnset time.Duration // from the busy moment
}

// A Fault is what happens to a minority of the nodes.
type Fault string

// The faults. All but a restart last until the simulation ends.
const (
	NoFault  Fault = "none"
	Down     Fault = "down"
	CutOff   Fault = "cut off"
	Slow     Fault = "slow"
	Restarts Fault = "restarts empty"
	Flaps    Fault = "flaps"

	LosesReplies Fault = "loses its replies" // NewConditions never draws it
)

// DeployOverlap is how long a new replica runs before an old one stops.
const DeployOverlap = 2 * time.Second

// MaxLead is how long before the busy moment the conditions can worsen, or a deploy can begin.
const MaxLead = 4 * time.Second

// NewConditions returns random conditions. Most changes fall within the first round trips after the
// busy moment.
func NewConditions(r *rand.Rand) Conditions {
	const ms = time.Millisecond
	c := Conditions{Replicas: pick(r, 1, 2, 2, 3, 3, 5), Jitter: pick(r, 0, 0.1, 0.5),
		TTL:     pick(r, 5*time.Second, 10*time.Second, 10*time.Second, time.Minute),
		MaxSkew: pick(r, 0, 3*ms, 50*ms), Slowdown: pick(r, 0, 0, 0, 100*ms, 300*ms),
		Fault: NoFault, Deploy: r.IntN(3) == 0}
	nodes, nearest := pick(r, 1, 3, 3, 3, 5), pick(r, ms, ms, 5*ms, 30*ms)
	for range nodes {
		c.Trips = append(c.Trips, nearest+pick(r, 0, 0, 0, nearest/2, 70*ms))
	}
	if nodes > 1 {
		c.Fault = pick(r, NoFault, Down, CutOff, Slow, Restarts, Flaps)
		c.Minority = r.Perm(nodes)[:pick(r, 1, nodes/2, nodes/2)]
	}
	c.Onset = pick(r, -upTo(r, MaxLead), upTo(r, 4*nearest), upTo(r, 4*slices.Max(c.Trips)))
	c.DeployOnset = pick(r, c.Onset, -upTo(r, MaxLead), upTo(r, 4*c.Round())-DeployOverlap)
	return c
}

// Round returns the longest round trip of a node without the Fault.
func (c Conditions) Round() time.Duration { return slices.Max(c.Trips) + c.Slowdown }

// Skew returns a random offset for a clock.
func (c Conditions) Skew(r *rand.Rand) time.Duration { return pick(r, -c.MaxSkew, 0, c.MaxSkew) }

// Prepare gives new nodes their clocks and round trips.
func (c Conditions) Prepare(r *rand.Rand, nodes []*fakenode.Node) {
	for i, n := range nodes {
		n.StepClock(c.Skew(r))
		c.setTrip(r, n, c.Trips[i])
	}
}

// A Flap is one period in which the Minority was cut off, if its Fault is Flaps.
type Flap struct{ From, To time.Time }

// Worsen applies the Slowdown and the Fault now. It returns at the latest a few seconds after done
// is closed, with the flaps that it has caused.
func (c Conditions) Worsen(
	r *rand.Rand, nodes []*fakenode.Node, trace *Trace, done <-chan struct{},
) (flaps []Flap) {
	trace.Printf("network", "slows down by %v", c.Slowdown)
	for i, n := range nodes {
		c.setTrip(r, n, c.Trips[i]+c.Slowdown)
	}
	apply := func(what string, change func(*fakenode.Node)) {
		for _, i := range c.Minority {
			trace.Printf(nodes[i].Name(), "fault: %s", what)
			change(nodes[i])
		}
	}
	stop := func(n *fakenode.Node) { n.Faults().Down(true) }
	cut := func(n *fakenode.Node) { n.Faults().Partition(true) }
	switch c.Fault {
	case Down:
		apply("stops", stop)
	case CutOff:
		apply("is cut off", cut)
	case LosesReplies:
		always := func() bool { return true }
		apply("loses its replies", func(n *fakenode.Node) { n.Faults().LoseReplies(always) })
	case Slow:
		trip := c.Slowdown + pick(r, 400*time.Millisecond, 2*time.Second)
		apply("answers after "+trip.String(), func(n *fakenode.Node) { c.setTrip(r, n, trip) })
	case Restarts:
		apply("stops", stop)
		time.Sleep(upTo(r, 2*time.Second))
		apply("starts empty", func(n *fakenode.Node) {
			n.RestartEmpty()
			n.Faults().Down(false)
		})
	case Flaps:
		for {
			from := time.Now()
			apply("is cut off", cut)
			time.Sleep(time.Second + upTo(r, time.Second))
			flaps = append(flaps, Flap{from, time.Now()})
			apply("is back", func(n *fakenode.Node) { n.Faults().Partition(false) })
			select {
			case <-time.After(time.Second + upTo(r, time.Second)):
			case <-done:
				return flaps
			}
		}
	}
	return nil
}

func (c Conditions) setTrip(r *rand.Rand, n *fakenode.Node, trip time.Duration) {
	longest := trip / 2
	shortest := longest - time.Duration(c.Jitter*float64(longest))
	n.Faults().DelayRequests(fakenode.Jitter(r.Uint64(), shortest, longest))
	n.Faults().DelayReplies(fakenode.Jitter(r.Uint64(), shortest, longest))
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// upTo returns a random positive duration of at most d.
func upTo(r *rand.Rand, d time.Duration) time.Duration {
	return 1 + time.Duration(r.Int64N(int64(d)))
}
