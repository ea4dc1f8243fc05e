package fencing

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes       = 3
	quorum      = nodes/2 + 1
	maxAttempts = 3
)

// Rules has a switch for each rule of the protocol. Labels such as F1 refer to the package comment.
type Rules struct {
	// Clamp: a proposal is capped at the node's time plus half of MaxTTL (F2).
	Clamp bool
	// RaiseOwnKey: a node accepts a raise only while it still has the attempt's key.
	RaiseOwnKey bool
	// ForgetRaises: a node that deletes its counter raises its floor above it (F4).
	ForgetRaises bool
	// ForgetOnlyPast: a node deletes no counter that has reached its time (F4).
	ForgetOnlyPast bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{
		Clamp:          true,
		RaiseOwnKey:    true,
		ForgetRaises:   true,
		ForgetOnlyPast: true,
	}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Attempts is how many clients there are, with one attempt each.
	Attempts int
	// Behind and Ahead are how far a client's clock may be off when it proposes.
	Behind, Ahead uint8
	// FirstTime and LastTime are where the true time starts and stops.
	FirstTime, LastTime uint8
	// MaxTTL is the length of the quarantine after a data loss, and the maximum length of a round.
	MaxTTL uint8
	// Repairs lets a holder write its key to free nodes. Lapses is how often the key may expire on
	// one node while the other two keep it.
	Repairs bool
	Lapses  uint8
	// RepairWithToken makes a repair propose the holder's token instead of nothing. The guarantee
	// holds either way (F3), because the clamp and the floor are sufficient. The protocol does it
	// as a second line of defense.
	RepairWithToken bool
	// Duplicates is how many acquires may arrive twice, whether or not the first reply is lost.
	Duplicates uint8
	// Restarts is how many times a node may restart empty.
	Restarts uint8
	// Forgets is how many times a node may delete the counter of the free lock.
	Forgets uint8
	// Admits is how many times a node may get an admission that sets its floor to its time, whatever
	// the floor was. That is the worst that an operator, or a client of an earlier release, can do.
	Admits uint8
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](&model{c}, limit, false).Report()
}
