package fakenode

// Demote makes the node a replica of master, as after a full resync: it takes over the data and the
// identity of the memory, shows that in INFO, and refuses to write. To take over later changes of
// the master, call Demote again. Connections stay.
func (n *Node) Demote(master *Node) {
	data := master.Snapshot()
	master.mu.Lock()
	replid, replid2 := master.identity.replid, master.identity.replid2
	master.mu.Unlock()

	n.mu.Lock()
	defer n.mu.Unlock()
	n.entries = data.entries
	n.identity.slave = true
	n.identity.replid, n.identity.replid2 = replid, replid2
}

// Promote makes a replica a master, with the data that it has and a new identity. Connections stay.
func (n *Node) Promote() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity.slave = false
	n.identity.promote(n.name)
}

// ShowReplicas makes INFO show that many replicas, and min-replicas-to-write if that is not 0. It
// does not change the identity.
func (n *Node) ShowReplicas(there, least int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity.replicas, n.identity.least = there, least
}

// SetFull puts the node at its maxmemory. Scripts that need more memory are then refused; those
// that prolong or free a lock are not.
func (n *Node) SetFull(full bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.full = full
}
