package leader

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes  = 3
	quorum = nodes/2 + 1
	terms  = 3
)

// The violations.
const (
	StartsTwice    = "the tick starts twice"
	MarkedInOutage = "an outage leaves a mark, which keeps the next leader from starting the tick"
)

// Rules has a switch for each rule of the protocol. Labels such as E1 refer to the package comment.
type Rules struct {
	// AwaitStore: a leader waits until a majority has stored its mark (E1).
	AwaitStore bool
	// Compare: a node refuses a mark, and its dry run, if it has another term's (E2).
	Compare bool
	// DoubtLostData: a node that has lost its data does not show that the tick is free (E3).
	DoubtLostData bool
	// DryRun: a majority accepts a dry run before the leader sends its mark (E4).
	DryRun bool
	// StillValid: a leader sends no mark if its validity has ended during the dry run (E4).
	StillValid bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{AwaitStore: true, Compare: true, DoubtLostData: true, DryRun: true, StillValid: true}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Restarts is how many times a node may restart empty.
	Restarts uint8
	// Unread lets a leader ask without a read of the marks, as for a call that cannot wait.
	Unread bool
	// Mixed lets any leader be of an earlier release. Such a leader sends no dry run, and ignores a
	// mark if a majority shows that it lacks it.
	Mixed bool
	// Outage silences a majority from before the tick until the first term's validity has ended.
	Outage bool
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](&model{c}, limit, false).Report()
}
