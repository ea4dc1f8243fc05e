package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

// These times are in the same order as the real ones: 23 s of quarantine, 30 s, 60 s and 90 s.
const (
	maxGap  = ttl + lag + 1 // between two checks
	timeout = maxGap + 1    // how long a primary lists a silent replica
	wait    = timeout + 1   // from the first check without a majority to the quarantine
)

// A watch is a primary's record of the clients' checks. It names the dataset, so it is void after a
// restart, and on a replica.
//
// Clients of v0.7.0 neither read nor write it. They take all other steps, and no check is ever
// forced, so the runs include every mix of old and new clients.
type watch struct {
	phase phase
	left  uint8 // of the phase
	age   uint8 // of the last check
}

type phase uint8

const (
	unwatched phase = iota
	complete        // the majority was connected
	waiting
	quarantined
)

// addressSteps adds the steps that primary p can take only behind a plain address.
func (m *model) addressSteps(s State, p int, steps *search.Steps[State]) {
	m.moveAddress(s, p, steps)
	if m.hasClients(&s, p) {
		m.check(s, p, steps)
		m.catchUp(s, p, steps)
	}
}

// check adds a new client's check of primary p.
func (m *model) check(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	following, _ := s.countReplicas(p)
	if v.size < 2 || m.MinReplicas && 2*following < m.Servers-1 {
		return
	}
	if 2*(1+following) > int(v.size) {
		if v.admitted {
			v.watch = watch{phase: complete}
			steps.Add(s, "server %d is seen with its majority", p+1)
		}
		return
	}
	promoted := v.view.countedFor == predecessor
	switch {
	case m.Rules.NewConnection && !m.hasAddress(&s, p):
	case m.Rules.NoSilentReplica && v.silentFor > 0:
	case m.Rules.PromotedNeedsHalf && promoted && 2*(1+following) < int(v.size):
	case v.watch.phase == unwatched && !promoted:
	default:
		m.advance(v, following)
		steps.Add(s, "server %d is checked, and counts %d servers", p+1, v.size)
	}
}

// advance records a check that counts, and lowers the number of servers after the last phase.
func (m *model) advance(v *server, following int) {
	switch {
	case v.watch.left > 0:
		v.watch.age = 0
	case v.watch.phase < waiting && m.Rules.WaitForAddress:
		v.watch = watch{phase: waiting, left: wait}
	case v.watch.phase < quarantined && m.Rules.QuarantineBeforeRecount:
		v.watch = watch{phase: quarantined, left: ttl + lag}
	default:
		v.size, v.watch = uint8(1+following), watch{}
		v.admitted, v.view.countedFor = true, itself
		v.mayCatchUp = v.mayCatchUp && !m.Rules.DoubtsThePause
	}
}

// catchUp adds the steps of one tick, which is due while the first primary lacks its majority.
func (m *model) catchUp(s State, p int, steps *search.Steps[State]) {
	v := &s.servers[p]
	switch {
	case !m.TickInPause:
	case !s.pauseTick.due && p == 0 && !m.needMet(&s, p):
		s.pauseTick.due = true
		for i := range s.servers {
			s.servers[i].mayCatchUp = s.servers[i].admitted
		}
		steps.Add(s, "a tick is due")
	case v.mayCatchUp && v.admitted && v.since == 0 && m.needMet(&s, p):
		v.mayCatchUp = false
		s.pauseTick.runs++
		steps.Add(s, "server %d lets the tick run", p+1)
	}
}

// A pauseTick is the tick of catchUp.
type pauseTick struct {
	due  bool
	runs uint8
}

// age lets one unit of time pass. It moves all stored times back instead of advancing the clock, so
// runs of any length have a finite number of states.
func (m *model) age(s *State) {
	for i := range s.servers {
		v := &s.servers[i]
		countDown(&v.leftAt, &v.since, &v.until, &v.silentFor, &v.watch.left)
		if v.since+ttl+lag <= s.now {
			v.since = 0
		}
		if v.watch.phase != unwatched && m.Rules.NoGap {
			v.watch.age++
		}
		if v.watch.age > maxGap {
			v.watch = watch{}
		}
	}
	countDown(&s.holds[1], &s.holds[2])
	following, _ := s.countReplicas(int(s.route.leadsTo))
	if m.Address == MovesPromptly && (s.route.delay > 0 || 1+following < m.Servers) {
		s.route.delay = min(s.route.delay+1, wait)
	}
}

func countDown(times ...*uint8) {
	for _, t := range times {
		*t = max(*t, 1) - 1
	}
}

// listSilent makes each primary list the replicas that have just left it as silent.
func (s *State) listSilent() {
	for _, v := range s.servers {
		if v.left != 0 && v.leftAt == s.now {
			s.servers[v.left-1].silentFor = timeout
		}
	}
}
