package replicas

import (
	"slices"

	"github.com/quorumlock/quorumlock/integration/model/search"
)

// State is a snapshot of the modeled system. It has durations and no clock, so runs of any length
// have a finite number of states.
type State struct {
	servers [maxServers]server
	left    Faults
	lock    lock
	tick    tick
	delay   uint8 // how long the address has had a reason to move, up to wait+1
}

// server is one process and its data. Servers refer to each other by name, so that their order does
// not matter.
type server struct {
	role    role
	name    uint8 // from 1; only for a primary, and for a replica that others follow
	follows uint8 // the name of its source; 0 if it has none
	absent  bool  // the link to that source is down
	lags    bool  // the link is up, but clients do not count it; only with Config.MinReplicas

	record
	listing listing
	route   route
	voter   // only on a primary
}

type role uint8

const (
	stopped role = iota
	replica
	current  // the primary that the operator means to be the node
	replaced // any other primary
)

// A record is the part of ql:node that matters after a promotion or a restart.
type record struct {
	size       uint8 // the node's number of servers; 0 if it never had a replica
	countedFor dataset
}

// A dataset says for which dataset a record was written.
type dataset uint8

const (
	unknown     dataset = iota
	predecessor         // the one that master_replid2 names
	loaded              // the same, but this process has replicated nothing
	itself              // the one that master_replid names, which is therefore admitted
)

// A voter is what a primary and its clients know about its dataset.
type voter struct {
	votesIn      uint8 // the rest of the quarantine
	grace        uint8 // how much longer Rules.Need counts as met
	firstReplica bool  // only its first replica caused the quarantine, so its keys are valid
	key          uint8 // how much longer it has the holder's key
	overlap      uint8 // how much longer a tick that becomes due may run on an old primary
	mayRun       bool  // by its records, the tick is due and has not run

	// Only behind a plain address.
	watch      watch
	silentFor  uint8 // how much longer it lists a silent replica
	lookout    lookout
	rolledBack bool // it was replaced, and is current again without a restart
}

func (v *server) isPrimary() bool  { return v.role >= current }
func (v *server) isAdmitted() bool { return v.countedFor == itself }

type model struct{ Config }

// Initial returns the state with a voting primary and its replicas.
func (m *model) Initial() []State {
	s := State{left: m.Faults}
	first := &s.servers[0]
	*first = server{role: current, name: 1, route: route{addressed: true}}
	first.countedFor = itself
	for i := 1; i < m.Servers-m.Spares; i++ {
		s.servers[i] = server{role: replica, follows: first.name}
		first.size = uint8(i + 1)
	}
	return []State{s}
}

// Next adds every step that is possible in s.
func (m *model) Next(s State, steps *search.Steps[State]) {
	if m.isDecided(&s) {
		return
	}
	m.passTime(s, steps)
	m.becomeDue(s, steps)
	for i := range m.Servers {
		if v := &s.servers[i]; v.isPrimary() && v.route.clients {
			m.admissionSteps(s, i, steps)
			m.lockSteps(s, i, steps)
			m.runTick(s, i, steps)
			m.recount(s, i, steps)
			m.clusterSteps(s, i, steps)
		}
		m.faultSteps(s, i, steps)
		m.followSteps(s, i, steps)
		m.addressSteps(s, i, steps)
	}
}

// isDecided reports whether one server stays the only primary, and keeps the key of every holder.
// It cannot grant the lock twice, so the search need not continue.
func (m *model) isDecided(s *State) bool {
	return !m.Tick && s.left.Promotions == 0 && s.left.Losses == 0 && !s.hasReplacedPrimary() &&
		s.servers[s.current()].key == s.lock.validFor
}

// passTime adds the step in which one unit of time passes.
func (m *model) passTime(s State, steps *search.Steps[State]) {
	if m.mustFinishMove(&s) {
		return
	}
	for i := range m.Servers {
		if v := &s.servers[i]; v.isPrimary() {
			countDown(&v.votesIn, &v.grace, &v.key, &v.overlap, &v.silentFor)
			m.ageWatch(&v.watch)
			v.lookout.age()
		}
	}
	countDown(&s.lock.validFor, &s.tick.recentFor)
	s.delay = min(s.delay+1, wait+1)
	steps.Add(s, "time passes")
}

func countDown(times ...*uint8) {
	for _, t := range times {
		*t = max(*t, 1) - 1
	}
}

// Settle does what clients and replication do at once, and clears what can no longer matter.
func (m *model) Settle(s *State) {
	m.settleRoutes(s)
	for i := range m.Servers {
		if v := &s.servers[i]; v.follows == 0 || v.absent {
			v.lags = false
		}
	}
	for i := range m.Servers {
		switch v := &s.servers[i]; {
		case v.isPrimary():
			m.countServers(s, i)
			m.settleLookout(s, i)
			m.check(s, i)
			m.listReplicas(s, i)
			m.clearAbandoned(v)
			s.replicate(i)
		case v.name != 0 && !s.isFollowed(i):
			v.name = 0
		}
	}
}

// Sort orders the servers by their rank.
func (m *model) Sort(s *State) {
	var ranks [maxServers]uint64
	unsorted := s.servers
	for i := range m.Servers {
		ranks[i] = unsorted[i].rank()<<8 | uint64(i)
	}
	slices.Sort(ranks[:m.Servers])
	for i := range m.Servers {
		s.servers[i] = unsorted[uint8(ranks[i])]
	}
}

// rank returns a number that differs between any two different servers of a state. Names are
// unique, so it needs only the fields that a server without a name can have.
func (v *server) rank() (rank uint64) {
	for _, field := range [...]uint8{v.name, uint8(v.role), v.follows, v.size, uint8(v.countedFor),
		v.listing.asReplica, v.listing.asSlotless} {
		rank = rank<<(maxServers+1) | uint64(field)
	}
	for _, flag := range [...]bool{v.absent, v.lags, v.route.addressed, v.route.clients} {
		rank <<= 1
		if flag {
			rank++
		}
	}
	return rank
}

// Violation reports two holders of the lock, or two runs of the tick.
func (m *model) Violation(s State) string {
	switch {
	case s.lock.grantedTwice:
		return "two holders"
	case s.tick.runs > 1:
		return "two runs"
	}
	return ""
}
