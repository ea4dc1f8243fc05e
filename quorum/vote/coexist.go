package vote

// Coexist reports whether clients with two different lists of nodes are safe side by side: no lock
// has two holders, and no tick runs twice. The lists have n and m nodes. The argument shared counts
// the nodes that answer the clients of both lists. The arguments onlyN and onlyM count the nodes
// that answer only the clients of the first or the second list. The remaining nodes of a list are
// off: they count toward the size of the list, but do not answer its clients.
//
// A tick that ran under one list must not look free under the other; see [DecideTick]. Say that a
// tick has records on A and B of the list A, B, C. Under the list A, B, C, D, two records are no
// majority, so the tick would run again. But while D is off, its clients assume that D has the
// record too, and that makes three of four.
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
