// Package vote answers one question: what do the nodes' replies add up to? Like package
// quorum, it is public only for readers of the algorithm; applications use redlock.
//
//   - [Decide]: was the lock acquired? [Stand]: which contender leads a split vote?
//   - [DecideHold]: is the lock still held? [Validity]: for how long?
//   - [Identity]: which client owns a key?
//   - [DecideTick]: may a tick run?
//   - [Skew.Next]: has a node's clock stepped?
//   - [Coexist]: are two lists of nodes safe side by side?
//
// The package reads no clock, contacts no node and starts no goroutine: times and replies are
// arguments. Package quorum collects the replies and acts on the result.
//
// The package imports no other package of this module.
package vote
