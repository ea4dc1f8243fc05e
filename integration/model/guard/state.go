package guard

import "github.com/quorumlock/quorumlock/integration/model/bitset"

// State is a snapshot of the modeled system.
type State struct {
	now     uint8
	servers [2]server
	primary uint8 // the server that the address points to
	cutOff  uint8 // the old primary that still runs, from 1; 0 if none
	cutAt   uint8

	snapshot    data
	hasSnapshot bool

	holdsUntil uint8 // when A's lock ends; 0 if A has none
	votedForB  bool  // B got a vote while A's lock was valid

	known      bitset.Set // identities that some client knows
	loading    bitset.Set // identities whose script a client is about to load
	assumedNew bool       // a client assumes that the node is new and is about to admit it
	nextID     uint8

	restarts, snapshots, flushes, slowBoots, failOvers, idChanges uint8 // the remaining fault budget
}

// data is what a snapshot holds and a replica copies.
type data struct {
	lockedUntil uint8 // 0: the lock is free
	marker      uint8 // the identity that this dataset belongs to; 0 if none
	since       uint8 // when the quarantine of that identity started
	paired      bool  // the marker records a second server; only with TrustAOF
	process     uint8 // the process that wrote the marker; only with IDChanges
}

// server is one process.
type server struct {
	id        uint8 // the identity of its dataset
	startedAt uint8
	data      data

	// State of the process that is not part of the dataset.
	scripts    bitset.Set // identities whose script is in its cache
	admitted   bool       // the admission script is in its cache
	replicated bool       // it has received data by replication
	flushed    bool

	// Only with IDChanges.
	process  uint8 // its run ID, plus copyStep for each copy that it has received
	promoted bool  // it shows a previous identity
}

type model struct {
	Config
	quarantine uint8 // the length of the quarantine
}

func newModel(c Config) *model {
	m := &model{Config: c, quarantine: maxTTL}
	if c.Rules.WaitForLag && c.FailOvers > 0 {
		m.quarantine += lag
	}
	return m
}

// Initial returns the state in which no client has contacted the node. The servers' uptime
// satisfies every rule.
func (m *model) Initial() []State {
	s := State{
		now:       firstTime,
		nextID:    3,
		restarts:  m.Restarts,
		snapshots: m.Snapshots,
		flushes:   m.Flushes,
		slowBoots: m.SlowBoots,
		failOvers: m.FailOvers,
		idChanges: m.IDChanges,
	}
	s.servers[0].id = 1
	if m.FailOvers > 0 {
		s.servers[1].id = 2
	}
	for i := range s.servers {
		m.nameProcess(&s.servers[i])
	}
	return []State{s}
}

// Settle expires the lock, on the servers and for its holder.
func (m *model) Settle(s *State) {
	for i := range s.servers {
		if d := &s.servers[i].data; s.now >= d.lockedUntil {
			d.lockedUntil = 0
		}
	}
	if s.now >= s.holdsUntil {
		s.holdsUntil = 0
	}
}

// Sort does nothing, because the two servers are not interchangeable.
func (m *model) Sort(*State) {}

// Violation reports a vote for B while A's lock is valid.
func (m *model) Violation(s State) string {
	if s.votedForB {
		return "a vote for B while A's lock is valid"
	}
	return ""
}
