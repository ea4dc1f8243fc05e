// Package nodelist answers one question: do all clients have lists of nodes that are safe together?
//
// A [Watch] records a client's list on the nodes, and compares it with the other lists there. Of
// two lists that are unsafe together, only the earlier one grants locks.
//
// The package may import vote, and the module's other internal packages.
package nodelist
