// Command quorumlock is a tool for operators on call. It shows the state of nodes, locks and
// scheduled jobs. It can pause, resume, run, rerun, cancel and forget a job, drop its catch-up
// runs, refresh the jobs from a source, admit a node, and release a lock that another client holds.
// It also plans and checks a change of the nodes.
//
//	go install github.com/quorumlock/quorumlock/redlock/cmd/quorumlock@latest
//	quorumlock -addrs a:6379,b:6379,c:6379 nodes
//
// The command talks only to the nodes, not to the processes that use them. It cannot say how many
// clients wait for a lock, or whether a holder is still working. Only admit raises a node's MaxTTL
// or changes when a node votes.
//
// The exit status is:
//
//	0  success
//	1  no such job or tick, no recorded list, or any other error
//	2  usage error, or ErrInvalid
//	3  ErrHeld; for run and rerun, a run is in progress or the tick is taken
//	4  ErrNoQuorum; for the nodes command, also if less than a majority votes
//	5  ErrLost
//	6  ErrNotHeld; for cancel, the job is not running
//	7  lists: the clients' lists differ but are safe, or a node is not ready for the next deploy
//	8  lists: a client's list is unsafe beside -addrs
//
// "go run" turns every failure into 1, so build the command for use in scripts.
package main
