package vote

// Coexist reports whether clients with two different lists of nodes are safe side by side: no lock
// has two holders, and no tick runs twice. The lists have n and m nodes. shared nodes answer the
// clients of both lists, and onlyN and onlyM nodes answer only the clients of one. The remaining
// nodes of a list are off for its clients.
//
// A majority of one list must look like a possible majority to the other, see [DecideTick]. The
// other side sees the part of that majority that is shared, and assumes that its own nodes that are
// off belong to it too. If this holds in both directions, any two majorities also share a node.
func Coexist(n, m, shared, onlyN, onlyM int) bool {
	if shared+onlyN < Majority(n) || shared+onlyM < Majority(m) {
		return true // one side has no quorum, so it does nothing
	}
	offN, offM := n-shared-onlyN, m-shared-onlyM
	return Majority(n)-onlyN+offM >= Majority(m) && Majority(m)-onlyM+offN >= Majority(n)
}
