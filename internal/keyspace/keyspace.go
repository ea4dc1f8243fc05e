// Package keyspace defines the names that quorumlock reserves in Redis. They are part of the
// protocol (docs/protocol.md) and must never change. A client puts its Config.Prefix before each.
//
// The package imports no other package of this module.
package keyspace

// Reserved is the prefix of all names below. An application's lock name must not begin with it.
const Reserved = "ql:"

// Prefixes of the library's own locks. The name of the job or election follows the prefix.
const (
	ClaimLock = Reserved + "job:"  // held while a replica decides whether it runs a tick
	RunLock   = Reserved + "run:"  // held while a job runs
	Lease     = Reserved + "lead:" // held by the leader of an election
)

// Prefixes of the keys that accompany a lock. The name of the lock follows the prefix.
const (
	Hash  = Reserved + "h:"    // the fencing counter and, for a claim lock, the tick records
	Queue = Reserved + "free:" // the wait queue
)

// Keys that exist once per node.
const (
	Node   = Reserved + "node"   // the state of the restart guard
	NoInfo = Reserved + "noinfo" // replaces Node on a server that refuses INFO
	Jobs   = Reserved + "jobs"   // the list of all jobs
	Lists  = Reserved + "lists"  // the lists of nodes that the clients have
)

// Names for the control records, which hold what operators have asked of jobs. They start with Hash
// and Queue, so that an ACL that allows those patterns allows these names too.
const (
	Control        = Hash + Reserved + "control"  // the hash with all records
	ControlChannel = Queue + Reserved + "control" // the channel that announces a change
)

// Roster is the hash that lists the replicas with a Scheduler. It starts with Hash, as Control does.
const Roster = Hash + Reserved + "roster"

// Reservation is the prefix of a short lock on a job, held by a replica that has a slot for its
// tick. It starts with Hash, as Control does.
const Reservation = Hash + Reserved + "slot:"

// Names that probes use. Nothing is ever stored under them.
const (
	TimeProbe  = Reserved + "time"     // reads the node's clock
	ReadProbe  = Reserved + "check"    // checks that the node answers
	WriteProbe = Reserved + "writable" // checks that the node accepts writes
)
