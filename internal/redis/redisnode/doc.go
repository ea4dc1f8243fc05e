// Package redisnode answers one question: how does a batch of commands reach one Redis server?
//
// A [Node] only does I/O. Package quorum decides when to send, how long to wait and whether a reply
// counts as a vote. This package has what passes between the two. Package goredis implements Node
// for real servers, and tests have an in-memory implementation.
package redisnode
