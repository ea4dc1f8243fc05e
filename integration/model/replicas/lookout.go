package replicas

// A lookout is what the slowest client of a primary has seen. That client notices only what lasts
// from one health check to the next. It asks where the address leads only while it is unsettled:
// the real check once a minute comes too late to prevent two holders.
type lookout struct {
	unsettled  bool
	missingFor uint8 // how long a server has been missing, up to checkEvery
	movedFor   uint8 // how long the address has led to another primary, up to checkEvery
}

// followsAddress reports whether all clients follow the address.
func (m *model) followsAddress() bool {
	return m.Rules.FollowsAddress && m.Address.moves() && !m.OldClients
}

// age lets one unit of time pass. settleLookout clears the durations that are not running.
func (l *lookout) age() {
	l.missingFor = min(l.missingFor+1, checkEvery)
	l.movedFor = min(l.movedFor+1, checkEvery)
}

// settleLookout lets the clients of primary p leave it, once all have found the address elsewhere.
func (m *model) settleLookout(s *State, p int) {
	v := &s.servers[p]
	l := &v.lookout
	if !m.followsAddress() || !v.route.clients {
		*l = lookout{}
		return
	}
	moved := !v.route.addressed && s.addressesPrimary()
	if !moved {
		l.movedFor = 0
	}
	if !s.missesServer(p) {
		l.missingFor = 0
	}
	// The real two minutes outlast a return that no health check records, a prompt move and the
	// next health check. The model relies on no more.
	mayMove := m.Address.isPrompt() && s.hasReplacedPrimary() && s.delay <= wait
	stays := m.Rules.StaysUnsettled && (mayMove || moved)
	// A health check that misses no server records the majority, and so ends the wait.
	missed := l.missingFor == checkEvery || v.watch.hasWaited(checkEvery)
	l.unsettled = missed || (l.unsettled && stays)
	if l.unsettled && l.movedFor == checkEvery {
		v.route.clients = false
		*l = lookout{}
	}
}
