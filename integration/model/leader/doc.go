// Package leader models the guarantee of an Elector: a tick starts at most once, however often the
// leader changes. An outage that begins before the tick does not keep the next leader from
// starting it.
//
// The model has three nodes, one tick and three terms. Each leader reads the marks, sends a dry run
// of its own mark, stores that mark, and starts the tick. A request can arrive at any later time,
// and more than once. A term's validity can end at any moment, and its keys expire after that. The
// model assumes that terms do not overlap; the search on the real code checks that. It has no
// clock, so all leaders mean the same tick.
//
// The model checks these rules:
//
//   - E1: a tick starts only after a majority has stored its mark.
//   - E2: a node refuses a mark if it has another term's.
//   - E3: a late start needs a majority that has the lease, and has kept its data without a mark.
//   - E4: no node gets a mark before a majority has accepted its dry run, within the validity.
package leader
