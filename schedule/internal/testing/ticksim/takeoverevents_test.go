package ticksim

import (
	"slices"
	"sync"
	"time"
)

// A cost is the worst that an event may do to the ticks of a crontab, if those are at least 30 s
// apart.
type cost int

const (
	costsNothing cost = iota // each tick starts without a wait
	costsDelay               // each tick starts, within the limit of WithTakeover
	costsTicks               // each tick starts, or a warning names it
)

func (c cost) String() string { return [...]string{"nothing", "a delay", "ticks"}[c] }

// A takeoverEvent is something that happens to a service. cause blocks until it is over.
type takeoverEvent struct {
	name  string
	cost  cost
	cause func(*happening)
}

// takeoverEvents has the common events twice. Their costs are those that users are promised.
var takeoverEvents = []takeoverEvent{
	{"a minority is silent", costsNothing, func(h *happening) { h.silence(h.minority, h.victims) }},
	{"a minority loses its data", costsNothing, func(h *happening) { h.wipe(h.minority) }},
	{"a standby fails", costsNothing, func(h *happening) { h.fail(h.standby) }},

	{"the leader fails", costsDelay, func(h *happening) { h.fail(h.leader) }},
	{"the leader fails", costsDelay, func(h *happening) { h.fail(h.leader) }},
	{"the leader resigns", costsDelay, func(h *happening) { h.leader.resign() }},
	{"a majority is silent", costsDelay, func(h *happening) { h.silence(h.majority, h.victims) }},
	{"a majority is silent", costsDelay, func(h *happening) { h.silence(h.majority, h.victims) }},
	{"a deploy", costsDelay, (*happening).deploy},
	{"a deploy", costsDelay, (*happening).deploy},
	{"a process without gocron leads", costsDelay, (*happening).deployWithoutGocron},

	{"StopJobs", costsTicks, func(h *happening) { h.leader.pause(3 * h.lasts) }},
	{"a majority loses its data", costsTicks, func(h *happening) { h.wipe(h.majority) }},
	{"a split, and then a loss of data", costsTicks, (*happening).splitAndWipe},
}

// longStop is what a deploy becomes if the stops of its replicas take over maxShortStop together.
var longStop = takeoverEvent{name: "a long Shutdown", cost: costsTicks}

const (
	// maxShortStop leaves a process without gocron the time to give way too.
	maxShortStop = 20 * time.Second
	// recoveryTime is how long after its end an event can still have a cost.
	recoveryTime = 35 * time.Second
)

// A pastEvent is an event with the period in which it can have a cost.
type pastEvent struct {
	takeoverEvent
	from, to time.Duration
}

// A happening is an event with everything that was drawn for it.
type happening struct {
	*takeoverScene
	event              takeoverEvent
	lasts              time.Duration
	variant            int
	leader, standby    *gocronReplica
	victims            []*gocronReplica // the leader, or all replicas
	minority, majority []int            // of the nodes; the majority may be all
	waits              sync.WaitGroup   // what goes on after cause has returned
}

// causeEvent draws an event, and returns when the next one may begin.
func (s *takeoverScene) causeEvent() {
	h := s.drawEvent()
	from := s.now()
	s.trace.Printf("scene", "event: %s, variant %d, for %v; leader %s, minority %v, majority %v",
		h.event.name, h.variant, h.lasts, h.leader.name, h.minority, h.majority)
	h.event.cause(h)
	if s.single {
		h.waits.Wait()
		time.Sleep(recoveryTime)
		s.events = append(s.events, pastEvent{h.event, from, s.now()})
	}
}

func (s *takeoverScene) drawEvent() *happening {
	h := &happening{takeoverScene: s, event: takeoverEvents[s.rng.IntN(len(takeoverEvents))],
		lasts: between(s.rng, time.Second/10, 15*time.Second), variant: s.rng.IntN(6)}
	leader := max(slices.IndexFunc(s.replicas, (*gocronReplica).leads), 0)
	h.leader, h.standby = s.replicas[leader], s.replicas[(leader+1)%len(s.replicas)]
	h.victims = [][]*gocronReplica{{h.leader}, s.replicas}[s.rng.IntN(2)]
	order, half := s.rng.Perm(len(s.nodes)), len(s.nodes)/2
	h.minority, h.majority = order[:half], order[half:]
	if s.oneIn(4) {
		h.majority = order
	}
	return h
}

// silence cuts some replicas off from some nodes.
func (h *happening) silence(nodes []int, replicas []*gocronReplica) {
	for _, r := range replicas {
		r.cut(nodes, h.lasts)
	}
	h.waits.Go(func() { time.Sleep(h.lasts) })
}

// wipe restarts nodes without their data. Unequal clocks would then allow a repeat.
func (h *happening) wipe(nodes []int) {
	if h.skew > guard/2 {
		return
	}
	for _, i := range nodes {
		h.nodes[i].RestartEmpty()
	}
}

// fail lets a replica crash, freeze, or lose all nodes.
func (h *happening) fail(r *gocronReplica) {
	switch h.variant % 3 {
	case 0:
		r.crash()
		time.Sleep(h.lasts)
		h.replace(r)
	case 1:
		r.freeze(h.lasts)
		h.waits.Go(func() { time.Sleep(h.lasts) })
	case 2:
		h.silence(r.allNodes(), []*gocronReplica{r})
	}
}

func (h *happening) replace(old *gocronReplica) {
	h.replicas[slices.Index(h.replicas, old)] = h.startReplica()
}

// deploy replaces one replica after the other. Each new one runs before the old one stops.
func (h *happening) deploy() {
	var stops sync.WaitGroup
	began, gap := h.now(), between(h.rng, time.Second, 4*time.Second)
	for _, old := range slices.Clone(h.replicas) {
		h.replace(old)
		time.Sleep(gap)
		if h.variant == 0 {
			stops.Go(old.stopElectorFirst)
		} else {
			stops.Go(func() { old.stop(h.lasts / 4) })
		}
	}
	h.waits.Go(func() {
		if stops.Wait(); h.now()-began > maxShortStop {
			h.event = longStop
		}
	})
}

// deployWithoutGocron is a deploy whose first process never starts gocron. That one is ahead in
// line, so it wins the election. It stops a minute later.
func (h *happening) deployWithoutGocron() {
	idle := h.startProcess()
	time.Sleep(time.Second)
	h.deploy()
	h.waits.Go(func() {
		time.Sleep(time.Minute)
		idle.stop(0)
	})
}

// splitAndWipe leaves the leader some nodes, and the standbys the others. Then the leader crashes,
// and a node loses its data.
func (h *happening) splitAndWipe() {
	sides := [][]int{h.minority, h.majority}
	for _, r := range h.replicas {
		if r == h.leader {
			r.cut(sides[h.variant%2], h.lasts)
		} else {
			r.cut(sides[1-h.variant%2], h.lasts)
		}
	}
	time.Sleep(h.lasts)
	h.leader.crash()
	h.replace(h.leader)
	h.wipe([]int{h.rng.IntN(len(h.nodes))})
}
