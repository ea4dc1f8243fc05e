package late

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes       = 3
	quorum      = nodes/2 + 1
	maxAttempts = 4
)

// Rules has a switch for each rule of the protocol.
type Rules struct {
	// StartInOrder (L1): a replica that got the run lock after its commit starts the run only if
	// the job has not been claimed since.
	StartInOrder bool
	// CheckRunLock (L3): a late claim leaves the tick alone while the run lock is held.
	CheckRunLock bool
	// CheckAfterClaim (L2): the replica checks the run lock after it has won the claim lock, not
	// before.
	CheckAfterClaim bool
	// ResultBeforeRelease (L4): a node stores the run result before it releases the run lock.
	ResultBeforeRelease bool
	// CommitSeesEnd (L13): a node that records a tick as lost refuses a commit to run it.
	CommitSeesEnd bool
	// SkipOldVersion (L9): ticks of a version that stores no results are left alone.
	SkipOldVersion bool
	// DistrustNewDataset (L10): a node that may have lost the tick's record does not count as read.
	DistrustNewDataset bool
	// LongRecords (L11): a tick's records do not expire while a replica may still claim it late.
	LongRecords bool
	// OwnField (L13): the state lost has its own field and does not overwrite the tick record.
	OwnField bool
	// NotBeforeDue: a node does not vote for a late claim before the tick is due by its clock.
	NotBeforeDue bool
	// PerOwner: like tick records, the state lost counts only if one attempt may have written it to
	// a majority. Without this rule, one node is enough.
	PerOwner bool
	// StaysLost: if any node records a tick as lost, the tick can only be closed as lost, even if
	// it turns out that it cannot have run.
	StaysLost bool
	// OwnAttempts: a replica ignores records that its own earlier attempt wrote but did not act on.
	OwnAttempts bool

	// These rules apply to ticks that may be retried.

	// NotAfterEnd (L5): a node that has a run result refuses the commit for another run.
	NotAfterEnd bool
	// OnlyIntactNodes (L6): if a tick may have run before, nodes that lost its record get no commit
	// for a run.
	OnlyIntactNodes bool
	// ConfirmedInTime (L7): if a node lost the tick's record, its confirmation of a result counts
	// only while the run lock is held.
	ConfirmedInTime bool
	// StartWithLock (L8): a replica that loses the run lock before the start gives up.
	StartWithLock bool
	// CountAttempts: the next run has a larger number than any recorded run.
	CountAttempts bool

	// These rules apply to ticks that wait for the previous run.

	// LockFirst (L14): the run lock comes before the commit, so a tick that must wait gets no
	// record.
	LockFirst bool
	// OnlyNewest (L15): a late claim skips the tick if, under the claim, the next tick is due.
	OnlyNewest bool
	// CommitSkip (L16): the tick counts as skipped only after a commit on a majority.
	CommitSkip bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{
		StartInOrder:        true,
		CheckRunLock:        true,
		CheckAfterClaim:     true,
		ResultBeforeRelease: true,
		CommitSeesEnd:       true,
		SkipOldVersion:      true,
		DistrustNewDataset:  true,
		LongRecords:         true,
		OwnField:            true,
		NotBeforeDue:        true,
		PerOwner:            true,
		StaysLost:           true,
		OwnAttempts:         true,
		NotAfterEnd:         true,
		OnlyIntactNodes:     true,
		ConfirmedInTime:     true,
		StartWithLock:       true,
		CountAttempts:       true,
		LockFirst:           true,
		OnlyNewest:          true,
		CommitSkip:          true,
	}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Attempts names the replica of each claim. "ABB" means one claim by A and two consecutive
	// claims by B.
	Attempts string
	// CatchUp runs a missed tick late. Otherwise the tick is only reported.
	CatchUp bool
	// Runs is how often the tick may be started if its replicas die, as in WithAttempts. Zero means
	// once.
	Runs uint8
	// Waits starts the model while an earlier run holds the run lock, as in OverlapWait. It does not
	// combine with Runs.
	Waits bool
	// Late starts the model after the tick's Grace. Otherwise Grace ends at an arbitrary step.
	Late bool
	// LongGrace names a replica that is still on time when the tick is late for the others. Old
	// names a replica of a version that makes no late claims and stores no results.
	LongGrace, Old string
	// AllNodes makes a claim get every node that could grant it, not only some.
	AllNodes bool
	// Behind makes the tick become due later on one node than on the others. No run finishes before
	// the tick is due on that node.
	Behind bool
	// Expires lets all records of the job expire, unless LongRecords is set.
	Expires bool
	// These fields limit the replica crashes, the freezes that outlast a run lock, and the node
	// restarts.
	Crashes, Freezes, Restarts uint8
}

// Check explores the model within the bounds of c and up to limit states. A state counts as stuck
// if a replica should close the tick but none can.
func Check(c Config, limit int) search.Report {
	m := newModel(c)
	return search.Run[State](m, limit, true).ReportStuck(m.isClosed, m.shouldProgress)
}
