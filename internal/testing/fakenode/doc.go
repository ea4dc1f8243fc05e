// Package fakenode simulates a Redis node in memory. Tests can make it drop, delay and repeat
// messages, and lose its data. It works in the virtual time of testing/synctest.
//
// # Limits
//
// The node runs the library's Lua scripts in an interpreter, and has only the commands that they
// use. internal/testing/nodetest checks that it behaves like Redis. Executing a message takes no
// time. After a restart, the node still receives the messages that were in flight, as if every
// client had retried them. This is deliberately worse than TCP.
//
// Copies of the scripts in Go would be faster, but simulations would then pass with a broken
// script.
//
// # Design
//
//	engine -> Link.Exec ~~ request ~~> inbox -> scripts -> dataset     (Node)
//	engine <- Link.Exec <~~~ reply ~~~~~~~~~~~~~~~~~~~'
//	          listener  <~~ published ~~~~~~~~~~~~~~~~'
//
// A Node is the server. Clients can use it directly, or each through its own Link. Network faults
// can be set on the Node, for all clients, and also on each Link. Machine faults (pause, restart,
// clock) are set on the Node. Every fault can be changed at any time.
//
// A message is executed when it arrives, even if its sender has given up by then. Messages have no
// goroutines of their own: the sender's goroutine waits while the message is in flight. The
// goroutine that delivers a message to an idle node executes everything in the inbox.
package fakenode
