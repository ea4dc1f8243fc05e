// Package lists models a change of the list of nodes while clients keep running. An operator
// follows a plan of internal/nodes/nodeplan: rolling deploys, with actions between them. Each
// deploy may be rolled back and forth until the next one begins.
//
// At any moment, a client with any running list writes to any majority of that list. The write is a
// lock, a fencing token, a tick's record or a pause. From then on, no client with any running list
// may overlook the write, whichever majority it reaches. For ticks the model asks the real
// vote.DecideTick and ledger.DecideLate. A tick may be committed in a later deploy than the one in
// which it was due.
//
// The model has no messages and no clock, because the other models cover one list in detail. It
// relies on their result: a node whose dataset is newer than a write does not vote while the lock
// may be valid, issues larger tokens, and does not count as read for the tick.
//
// [CheckWarning] compares the rule by which clients call each other's lists unsafe with the same
// decisions. They then warn, and refuse the later list. The model does not cover which list that
// is; the tests of package redlock do.
package lists
