package fakenode

// Demote makes the node a replica of master, as after a full resync. The node copies the master's
// data and replication ID, reports its new role in INFO, and refuses writes. Call Demote again to
// copy later changes. Connections stay open.
func (n *Node) Demote(master *Node) {
	data := master.Snapshot()
	master.mu.Lock()
	replid, replid2 := master.identity.replid, master.identity.replid2
	master.mu.Unlock()

	n.mu.Lock()
	defer n.mu.Unlock()
	n.entries = data.entries
	n.identity.isReplica = true
	n.identity.replid, n.identity.replid2 = replid, replid2
}

// Promote makes a replica a primary. It keeps its data and gets a new replication ID. Connections
// stay open.
func (n *Node) Promote() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity.isReplica = false
	n.identity.promote(n.name)
}

// ShowReplicas makes INFO report the number of connected replicas, and min-replicas-to-write unless
// minReplicas is 0. The replication ID does not change.
func (n *Node) ShowReplicas(connected, minReplicas int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.identity.replicas, n.identity.minReplicas = connected, minReplicas
}

// SetFull simulates a node that has reached maxmemory. Scripts that need more memory then fail.
// Extending and releasing a lock still work.
func (n *Node) SetFull(full bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.full = full
}
