// Package fakenode is a Redis node in memory. It can be told to lose, delay and repeat messages,
// and to lose its memory. It works in the virtual time of testing/synctest.
//
// Limits. It knows only the library's own scripts. Each is written once more in Go, as a function;
// internal/testing/nodetest checks that both do the same. A message is executed in an instant. After a
// restart a node still receives the messages that were on their way to it, as if every client
// repeated them. That is worse than with TCP, on purpose.
//
// The model:
//
//	engine -> Link.Exec ~~ request ~~> inbox -> scripts -> memory      (Node)
//	engine <- Link.Exec <~~~ reply ~~~~~~~~~~~~~~~~~~~'
//	          heard     <~~ published ~~~~~~~~~~~~~~~~'
//
// A Node is the server. Clients can ask it directly, or each through a Link of its own. Faults of
// the network can be set on the Node, for all clients, and in addition on each Link. Faults of the
// machine (pause, restart, clock) are set on the Node. All can be changed at any time.
//
// A message is executed when it arrives, also if its sender has given up by then. No goroutine of
// its own carries it: while it is on its way, the sender's goroutine waits. The goroutine that
// brings a message to an idle node executes what is in the inbox.
//
// Files in reading order: node.go, link.go, message.go, faults.go, chance.go, restart.go,
// replica.go, describe.go, clock.go, script.go, acquire.go, holder.go, admit.go, tick.go, view.go,
// data.go, info.go, listener.go, pipe.go, hooks.go.
package fakenode
