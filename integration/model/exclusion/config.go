package exclusion

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes       = 3
	maxAttempts = 4
)

// Rules has a switch for each rule of the protocol. Labels such as P1 refer to the package comment.
type Rules struct {
	// Majority: winning a round or extending a lock needs a majority of the nodes. Without this
	// rule, half of the nodes, rounded down, are enough.
	Majority bool
	// ReleaseOwnKey: a release removes the key only if it is the attempt's own.
	ReleaseOwnKey bool
	// ExtendOwnKey: an extend counts only nodes that still held the attempt's key. Without this
	// rule, every reply counts.
	ExtendOwnKey bool
	// ExtendNeverShortens: an extend for less time than is left changes nothing (P4).
	ExtendNeverShortens bool
	// FromFirstByte: a validity counts from the moment the round was sent, not from the moment
	// it was won.
	FromFirstByte bool
	// FreshToken: every attempt has an owner token of its own, not one per client (P2).
	FreshToken bool
	// Guard: a node that lost its data grants nothing until MaxTTL has passed.
	Guard bool
	// GuardRepairs: a quarantined node also refuses repairs (P1).
	GuardRepairs bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{
		Majority:            true,
		ReleaseOwnKey:       true,
		ExtendOwnKey:        true,
		ExtendNeverShortens: true,
		FromFirstByte:       true,
		FreshToken:          true,
		Guard:               true,
		GuardRepairs:        true,
	}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Attempts names the client of each attempt. "AAB" means two consecutive attempts by A and one
	// by B.
	Attempts string
	// Extends is how often the first attempt may extend its lock. Other attempts never extend.
	Extends uint8
	// TTL is the TTL of an acquire. ExtendTTL is the TTL of an extend, or zero to use TTL. MaxTTL
	// is the length of the quarantine after a data loss.
	TTL, ExtendTTL, MaxTTL uint8
	// RoundBound is how long after its start a round may be won. After that, the client gives up.
	RoundBound uint8
	// LastTime is where the clock stops.
	LastTime uint8
	// HoldsAtStart makes the first attempt hold the lock initially: on two nodes in one initial
	// state, and on all three in another.
	HoldsAtStart bool
	// Unlocks lets a holder unlock at any time. GivesUp lets a contender give up at any time.
	Unlocks, GivesUp bool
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
