package vote

// Coexist reports whether clients with two different lists of nodes are safe side by side: no lock
// has two holders, and no tick runs twice. The lists have n and m nodes. shared nodes answer the
// clients of both lists, and onlyN and onlyM nodes answer only the clients of one. The remaining
// nodes of a list are off for its clients.
//
// A tick that ran under one list must not look free under the other; see [DecideTick]. Say that a
// tick has records on A and B of the list A, B, C. Under the list A, B, C, D, two records are no
// majority, so the tick would run again. But while D is off, its clients assume that D has the
// record too, and that makes three of four.
//
// So the shared nodes of any majority, together with the other list's nodes that are off, must be
// a majority of the other list. If this holds in both directions, any two majorities also share a
// node.
func Coexist(n, m, shared, onlyN, onlyM int) bool {
	if shared+onlyN < Majority(n) || shared+onlyM < Majority(m) {
		return true // one side has no quorum, so it does nothing
	}
	offN, offM := n-shared-onlyN, m-shared-onlyM
	return Majority(n)-onlyN+offM >= Majority(m) && Majority(m)-onlyM+offN >= Majority(n)
}
