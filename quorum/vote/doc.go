// Package vote says what the answers of the nodes amount to. Nothing here reads a clock, asks a node
// or starts a goroutine: time and answers are arguments. Package quorum asks, and acts on the result.
//
// Files in reading order:
//
//   - majority.go, set.go: how many nodes are enough, and which
//   - verdict.go: is a lock won, and who leads a split vote?
//   - hold.go: is it still held?
//   - validity.go: for how long?
//   - token.go: whose is a key?
//   - ledger.go: may a tick be run?
//   - skew.go: has a node's clock jumped?
package vote
