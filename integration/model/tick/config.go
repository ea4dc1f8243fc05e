package tick

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes       = 3
	quorum      = nodes/2 + 1
	maxAttempts = 4
	maxTicks    = 2
)

// Rules has a switch for each rule of the protocol. Labels such as T2 refer to the package comment.
type Rules struct {
	// CommitOwnsKey: a node accepts a commit only from the owner of its claim key.
	CommitOwnsKey bool
	// Ballot: a replica that has proved that the tick has not run overwrites other replicas'
	// records. The claim's fencing token decides which record is newer (T2). Without this rule, a
	// node never accepts a second owner's record, and only records on a majority stop a replica.
	Ballot bool
	// PerOwner: the records of different attempts do not add up to a majority (R2).
	PerOwner bool
	// KeepRecords: a node keeps a record for each tick, not only for the newest (T5).
	KeepRecords bool
	// RunWhileValid: a replica with a majority of commits runs the tick only if its claim is still
	// valid. The rule is needed if an acquire can reach a node after the claim was won; see
	// LateGrants.
	RunWhileValid bool
	// OwnAttempts: a replica ignores the records of its own earlier attempt if it knows that the
	// attempt did not run (T3).
	OwnAttempts bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{
		CommitOwnsKey: true,
		Ballot:        true,
		PerOwner:      true,
		KeepRecords:   true,
		RunWhileValid: true,
		OwnAttempts:   true,
	}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Attempts names the replica of each claim. "AAB" means two consecutive claims by A and one by
	// B.
	Attempts string
	// Ticks is the number of ticks. The model starts when the first tick is due.
	Ticks uint8
	// InTurn lets a replica start only when the previous replica has finished or died.
	InTurn bool
	// LateGrants lets a claim's acquires arrive until its commit is decided, not only until the
	// claim is won. Otherwise a late acquire counts as lost.
	LateGrants bool
	// These fields limit the replica crashes, node restarts, permanent node failures and lost
	// replies.
	Crashes, Restarts, Down, Losses uint8
}

// Check explores the model within the bounds of c and up to limit states. A state counts as stuck
// if the first tick should run but never can.
func Check(c Config, limit int) search.Report {
	m := newModel(c)
	return search.Run[State](m, limit, true).ReportStuck(m.hasRun, m.shouldProgress)
}
