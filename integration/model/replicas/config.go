package replicas

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	maxServers = 4 // per node
	ttl        = 2 // of the lock, and MaxTTL
	lag        = 3 // how long a replica that left still counts as connected

	firstTime = 8
)

// Rules has a switch for each rule of the protocol.
type Rules struct {
	// Need is the condition under which a primary may vote for the node.
	Need Need
	// ExtendChecksNeed: a reply that relies on a held key also requires Need.
	ExtendChecksNeed bool
	// AdmitChecksNeed: the quarantine of a new dataset starts only when Need is met.
	AdmitChecksNeed bool
	// WaitForLag: the quarantine lasts for MaxTTL plus the lag.
	WaitForLag bool
	// ExtendChecksQuarantine: on a node that has or had replicas, a held key counts only after the
	// quarantine.
	ExtendChecksQuarantine bool
	// OnlyPairs: a promoted replica suffices on its own only if the node had two servers. Without
	// this rule, every promoted replica assumes that the old primary is gone.
	OnlyPairs bool
	// NeverFewer: the stored number of servers falls only by the rules below. Otherwise it
	// drops by one when a server is missing and more than half are connected.
	NeverFewer bool
	// StampsAdmissions: an admission takes effect only on the server that it is meant for.
	StampsAdmissions bool
	// DoubtsTheOverlap: a new dataset runs no tick that was due within the lag of its admission.
	DoubtsTheOverlap bool

	// In a Redis Cluster a primary does lower the stored number, to that of its connected servers.
	// The next three rules say when.

	// AllListedConnected: it has as many connected replicas as its CLUSTER NODES lists.
	AllListedConnected bool
	// NotAfterPromotion: the stored number is not that of the primary which it replaced.
	NotAfterPromotion bool
	// NoSlotlessPrimary: the stored number is its own, or its CLUSTER NODES lists no primary
	// without slots. That is how a replaced primary appears until it steps down.
	NoSlotlessPrimary bool

	// Behind a plain address, a primary without its majority lowers the number too, after clients
	// have checked it for a while.

	// NewConnection: a check counts only if the address leads to the primary.
	NewConnection bool
	// NoSilentReplica: a check counts only if the primary lists no silent replica.
	NoSilentReplica bool
	// NoGap: the checks continue from the last majority without a long gap.
	NoGap bool
	// PromotedNeedsHalf: a promoted server that never had a majority needs half of the servers.
	PromotedNeedsHalf bool
	// WaitForAddress: the checks last for longer than an address takes to move.
	WaitForAddress bool
	// QuarantineBeforeRecount: a check after that time starts a quarantine.
	QuarantineBeforeRecount bool
	// DoubtsThePause: the ticks that were due meanwhile are not caught up.
	DoubtsThePause bool
}

// Need is a condition under which a primary may vote for the node.
type Need uint8

// The protocol uses MoreThanHalf.
const (
	MoreThanHalf Need = iota // of all servers the node ever had are connected
	NoReplicas               // it has no replica at present
	OneReplica               // min-replicas-to-write is 1 on all servers
	OneOnFirst               // the same, but only on the first primary
)

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{ExtendChecksNeed: true, AdmitChecksNeed: true, WaitForLag: true,
		ExtendChecksQuarantine: true, OnlyPairs: true, NeverFewer: true,
		StampsAdmissions: true, DoubtsTheOverlap: true,
		AllListedConnected: true, NotAfterPromotion: true, NoSlotlessPrimary: true,
		NewConnection: true, NoSilentReplica: true, NoGap: true, PromotedNeedsHalf: true,
		WaitForAddress: true, QuarantineBeforeRecount: true, DoubtsThePause: true}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules    Rules
	Servers  int
	LastTime uint8 // where the clock stops; it starts at 8
	// Alone starts the node with one server. The other servers may become its replicas.
	Alone bool
	// Promotions, Restarts and Absences limit how many of each may happen. An absent replica
	// follows no primary, and may come back.
	Promotions, Restarts, Absences uint8
	// Tick replaces the lock with a tick that must run at most once. It needs LastTime.
	Tick bool

	// Cluster makes the servers a shard of a Redis Cluster. A primary that is cut off keeps taking
	// writes, as if cluster-node-timeout were infinite.
	Cluster bool
	// Removals limits how often a replica leaves the shard, for good or for another shard.
	Removals uint8
	// ForgetsPrimary and ForgetsReplica allow CLUSTER FORGET of a server that is still running: of
	// a replaced primary at its successor, and of a replica at its primary.
	ForgetsPrimary, ForgetsReplica bool

	// Address puts the node behind a plain address. Time then has no limit, so leave LastTime 0.
	Address Address
	// MinReplicas sets min-replicas-to-write to half of the replicas.
	MinReplicas bool
	// Silent lets replicas leave only in a partition, which closes no connection.
	Silent bool
	// TickInPause adds a tick that is due while the first primary lacks its majority.
	TickInPause bool
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](&model{c}, limit, false).Report()
}
