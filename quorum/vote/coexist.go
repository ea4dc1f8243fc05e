package vote

// Coexist reports whether clients with two different lists of nodes are safe side by side: no lock
// has two holders, and no tick runs twice. The lists have n and m nodes. The argument shared counts
// the nodes that answer the clients of both lists. The arguments onlyN and onlyM count the nodes
// that answer only the clients of the first or the second list. The remaining nodes of a list are
// off: they count toward the size of the list, but do not answer its clients.
//
// A tick that ran under one list must not look free under the other; see [DecideTick]. Suppose that
// a tick ran under the list A, B, C, and has records on A and B. The other list is A, B, C, D. If D
// answers, a client with that list finds two records on four nodes. That is no majority, so the
// client runs the tick again. If D is off, the client must assume that D has a record too. That
// makes three of four, so the client does not run the tick.
//
// The rule is therefore as follows. Take any majority of one list, and keep only its shared nodes.
// Add the nodes that are off in the other list. The result must be a majority of the other list. If
// this rule holds in both directions, any two majorities also share a node.
func Coexist(n, m, shared, onlyN, onlyM int) bool {
	if shared+onlyN < Majority(n) || shared+onlyM < Majority(m) {
		return true // one side has no quorum, so it does nothing
	}
	offN, offM := n-shared-onlyN, m-shared-onlyM
	return Majority(n)-onlyN+offM >= Majority(m) && Majority(m)-onlyM+offN >= Majority(n)
}
