// Package leadership answers one question: who leads an election, by what the nodes store?
//
// The command and the status handlers both read an election here, so they agree. A read writes
// nothing, and so counts as no tick.
package leadership
