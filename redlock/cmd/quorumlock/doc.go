// Command quorumlock is for people on call. It shows the state of the nodes and who holds a lock,
// and does the two things that only people may decide: admit a node, and free somebody else's lock.
//
//	go run github.com/quorumlock/quorumlock/redlock/cmd/quorumlock -addrs a:6379,b:6379,c:6379 nodes
//
// It asks only the nodes and not the processes that use them. So it cannot say how many wait for a
// lock, or whether a holder is still at work. The commands that only show something write nothing:
// they raise nobody's MaxTTL, and no new node begins to wait because of them.
//
// Exit status: 0 done; 1 other errors, and no such job or tick; 2 usage, or ErrInvalid; 3 ErrHeld; 4
// ErrNoQuorum, for nodes also if less than a majority votes; 5 ErrLost; 6 ErrNotHeld. "go run" turns
// all but 0 into 1, so build the command for use in scripts.
//
// Files in reading order: main.go, flags.go, nodes.go, inspect.go, free.go, watch.go, history.go,
// why.go, hints.go, version.go, print.go.
package main
