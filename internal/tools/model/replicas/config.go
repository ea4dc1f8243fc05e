package replicas

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

const (
	most = 4 // servers
	ttl  = 2 // of the lock, and MaxTTL
	lag  = 3 // for how long a replica that left still counts as there

	firstTime = 8
)

// Rules are the rules of the protocol; each can be taken away alone.
type Rules struct {
	// Need is when a primary may speak for the node.
	Need Need
	// HeldToo: what rests on a held key needs that, too.
	HeldToo bool
	// WaitNeeds: the wait of a new memory begins only then.
	WaitNeeds bool
	// WaitForLag: the wait is MaxTTL and the lag.
	WaitForLag bool
	// OwnMemory: on a node that has or had replicas a held key counts only if the memory votes.
	OwnMemory bool
	// OnlyPairs: a promoted replica speaks alone if the node had two servers. Without it every
	// promoted one takes the old primary for gone.
	OnlyPairs bool
	// NeverFewer: the number of servers on record does not fall by itself. Without it, it falls by
	// one when one is missing and more than half are there.
	NeverFewer bool
}

// Need is when a primary may speak for the node.
type Need uint8

// The protocol uses MoreThanHalf.
const (
	MoreThanHalf Need = iota // of the servers that the node ever had, itself included, are there
	NoReplicas               // it has no replica at present
	OneReplica               // min-replicas-to-write is 1 on all servers
	OneOnFirst               // the same, but only on the first primary
)

// Sound returns the rules of the protocol, all in force.
func Sound() Rules {
	return Rules{HeldToo: true, WaitNeeds: true, WaitForLag: true, OwnMemory: true,
		OnlyPairs: true, NeverFewer: true}
}

// Config is one check: the rules, and the bounds within which all runs are looked at.
type Config struct {
	Rules    Rules
	Servers  int
	LastTime uint8 // where the clock stops; it starts at 8
	// Alone: the node begins with one server, and the others may become its replicas.
	Alone bool
	// Promotions, Restarts and Absences are how many of each may happen. A replica that is absent
	// follows nobody, and may come back.
	Promotions, Restarts, Absences uint8
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](&model{c}, limit, false).Report()
}
