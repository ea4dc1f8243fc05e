package exclusion

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes       = 3
	quorum      = nodes/2 + 1
	maxAttempts = 4
)

// Rules has a switch for the one rule that needs this model. The package comment explains P1.
type Rules struct {
	// GuardRepairs: a quarantined node also refuses repairs (P1).
	GuardRepairs bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{GuardRepairs: true}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Attempts names the client of each attempt. "AAB" means two consecutive attempts by A and one
	// by B.
	Attempts string
	// Extends is how often the first attempt may extend its lock. Other attempts never extend.
	Extends uint8
	// TTL is that of an acquire or an extend. MaxTTL is the length of the quarantine after a data
	// loss.
	TTL, MaxTTL uint8
	// RoundBound is how long after its start a round may be won. After that, the client gives up.
	RoundBound uint8
	// LastTime is where the clock stops.
	LastTime uint8
	// HoldsAtStart makes the first attempt hold the lock initially: on two nodes in one initial
	// state, and on all three in another.
	HoldsAtStart bool
	// Unlocks lets a holder unlock at any time.
	Unlocks bool
	// LostReplies lets the reply to a granted acquire be lost.
	LostReplies bool
	// Duplicates is how many acquires may arrive twice.
	Duplicates uint8
	// Restarts and Snapshots limit how many of each may happen, across all nodes.
	Restarts, Snapshots uint8
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](newModel(c), limit, false).Report()
}
