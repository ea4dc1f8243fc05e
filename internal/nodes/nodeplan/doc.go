// Package nodeplan answers one question: which deploys lead from one list of nodes to another
// while the service keeps running? It does no I/O.
//
// In a rolling deploy, clients with two consecutive lists run side by side. A later client also
// reads what any earlier client wrote, because it checks past ticks. So each list of a plan must
// notice the writes of the next list, and of all earlier ones.
//
// A client notices a write if a majority of its list has the write or may have it. A node may have
// the write if it is joining, because the client does not read it. It may also have the write if
// its dataset is newer, because the restart guard then assumes that the node lost it. A plan
// therefore switches nodes on as late as necessary. Where that is not enough, as when a list
// shrinks, the operator resets nodes.
//
// [Plan] searches for the cheapest such sequence. The model "lists" in integration/model checks
// its plans against the code that decides about ticks.
//
// Of this module, the package may import only quorum/vote.
package nodeplan
