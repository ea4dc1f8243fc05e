package late

import "github.com/quorumlock/quorumlock/internal/tools/model/search"

const (
	nodes       = 3
	quorum      = nodes/2 + 1
	maxAttempts = 4
)

// Rules are the rules of the protocol; each can be taken away alone.
type Rules struct {
	// StartInOrder: who got the run lock after its commit starts only if nobody has claimed the job
	// since.
	StartInOrder bool
	// Look: a late claimer leaves the tick alone while somebody has the run lock.
	Look bool
	// ClaimThenLook: it looks only when it has won the claim lock, not before.
	ClaimThenLook bool
	// NoteThenFree: a node notes the end of a run before it frees the run lock.
	NoteThenFree bool
	// CommitSeesEnd: a node does not take a tick that was closed as lost there for a run.
	CommitSeesEnd bool
	// OnlyNoted: ticks of a version that notes no ends are left alone.
	OnlyNoted bool
	// Memory: a node that may have forgotten the tick does not count as read.
	Memory bool
	// LongRecords: what is on record of a tick does not expire while somebody may claim it late.
	LongRecords bool
	// OwnField: that a tick was lost is not written over the mark of who had it.
	OwnField bool
	// NotBeforeInstant: no node votes for a late claim before its clock shows the tick.
	NotBeforeInstant bool
	// PerOwner: that a tick was lost counts like its marks: once one closer may have it on a
	// majority. Without it one node is enough.
	PerOwner bool
	// StaysLost: if a node has it that a tick was lost, the tick is closed only as that, also if it
	// turns out that nobody can have run it.
	StaysLost bool
	// OwnAttempts: what a claimer's own earlier attempt has left, and did not act on, does not count.
	OwnAttempts bool

	// The rest is for ticks that may be run again.

	// NotAfterEnd: a node that has the end of a run takes no commit for another.
	NotAfterEnd bool
	// OnlyRemembering: if a tick may have run before, nodes that forgot it get no commit for a run.
	OnlyRemembering bool
	// ConfirmedInTime: a node that forgot the tick confirms an end only while the run lock is held.
	ConfirmedInTime bool
	// StartWithLock: who has lost the run lock before the start gives up.
	StartWithLock bool
	// CountOn: the next run has a larger number than any on record.
	CountOn bool
}

// Sound returns the rules of the protocol, all in force.
func Sound() Rules {
	return Rules{
		StartInOrder:     true,
		Look:             true,
		ClaimThenLook:    true,
		NoteThenFree:     true,
		CommitSeesEnd:    true,
		OnlyNoted:        true,
		Memory:           true,
		LongRecords:      true,
		OwnField:         true,
		NotBeforeInstant: true,
		PerOwner:         true,
		StaysLost:        true,
		OwnAttempts:      true,
		NotAfterEnd:      true,
		OnlyRemembering:  true,
		ConfirmedInTime:  true,
		StartWithLock:    true,
		CountOn:          true,
	}
}

// Config is one check: the rules, and the bounds within which all runs are looked at.
type Config struct {
	Rules Rules
	// Attempts names the replica of each claim: "ABB" is one by A, and two by B, one after the other.
	Attempts string
	// CatchUp runs a missed tick late. Without it the tick is only told.
	CatchUp bool
	// Runs is how often the tick may be begun if its runners go, as in WithAttempts; 0: once.
	Runs uint8
	// Late begins when the time of the tick is over; else that comes at some moment.
	Late bool
	// Patient is a replica that is still on time when for others the tick is late; Old is one of a
	// version that makes no late claims and notes no ends.
	Patient, Old string
	// Whole: a claim gets all nodes that could grant it, and not only some of them.
	Whole bool
	// Behind: the clock of a node does not show the instant yet when others do. No run ends before
	// it does.
	Behind bool
	// Expires: all that is on record of the job may expire, unless LongRecords.
	Expires bool
	// Crashes of replicas, Freezes that last until a run lock has ended, and Restarts of nodes are how
	// many of each may happen.
	Crashes, Freezes, Restarts uint8
}

// Check explores the model within the bounds of c and up to limit states. The states counted as
// stuck are those in which nobody can close the tick any more, though somebody should.
func Check(c Config, limit int) search.Report {
	m := newModel(c)
	return search.Run[State](m, limit, true).ReportStuck(m.isClosed, m.wedged)
}
