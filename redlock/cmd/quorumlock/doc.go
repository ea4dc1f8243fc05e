// Command quorumlock is a tool for operators on call. It shows the state of nodes, locks and
// scheduled jobs. It also does the two things that need an operator's judgement: admit a node, and
// release a lock that another client holds.
//
//	go run github.com/quorumlock/quorumlock/redlock/cmd/quorumlock -addrs a:6379,b:6379,c:6379 nodes
//
// The command talks only to the nodes, not to the processes that use them. It cannot say how many
// clients wait for a lock, or whether a holder is still working. Only admit and free write to the
// nodes. The other commands never raise a node's MaxTTL or start the quarantine of a new node.
//
// The exit status is:
//
//	0  success
//	1  no such job or tick, or any other error
//	2  usage error, or ErrInvalid
//	3  ErrHeld
//	4  ErrNoQuorum; for the nodes command, also if less than a majority votes
//	5  ErrLost
//	6  ErrNotHeld
//
// "go run" turns every failure into 1, so build the command for use in scripts.
package main
