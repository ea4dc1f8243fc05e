package lists

import "github.com/quorumlock/quorumlock/integration/model/search"

// Rules has a switch for each rule of a change.
type Rules struct {
	// JoiningIsOff: a client does not use the nodes in its Config.Joining.
	JoiningIsOff bool
	// JoinsNew: a joining node gets a new dataset before the deploy that switches it on, in case a
	// stray client has used the node.
	JoinsNew bool
	// JoinsEmpty: the operator deletes all of that node's keys, not only ql:node.
	JoinsEmpty bool
	// JoinsQuarantined: the operator does not admit that node.
	JoinsQuarantined bool
	// Guard: the clients and the nodes have a restart guard.
	Guard bool
	// EveryDeploy: the operator skips no deploy.
	EveryDeploy bool
	// OneDeployAtATime: a deploy begins only when the previous one is complete.
	OneDeployAtATime bool
	// RollBackOneDeploy: a deploy is not rolled back once the next one has begun.
	RollBackOneDeploy bool
	// Resets: the operator resets the nodes that the plan names.
	Resets bool
	// WaitForPauses: a deploy begins only when all nodes in use have the pauses.
	WaitForPauses bool
	// WarnOfTicks: clients warn of lists that can run a tick twice, not only of lists that can give
	// a lock to two holders.
	WarnOfTicks bool
}

// Sound returns all rules enabled.
func Sound() Rules {
	return Rules{JoiningIsOff: true, JoinsNew: true, JoinsEmpty: true, JoinsQuarantined: true,
		Guard: true, EveryDeploy: true, OneDeployAtATime: true, RollBackOneDeploy: true,
		Resets: true, WaitForPauses: true, WarnOfTicks: true}
}

// A Write is a kind of write that clients must not overlook.
type Write uint8

// The kinds of writes.
const (
	Lock     Write = iota
	Token          // a fencing token
	Tick           // read by a claim within Grace
	LateTick       // read by a late claim, of a replica that may have started much later
	Restored       // as LateTick, for a job with WithCatchUpAfterRestart
	Pause
)

// The violations.
const (
	TwoHolders   = "two holders"
	TokenFalls   = "a token falls"
	TickTwice    = "a tick runs twice"
	CaughtUp     = "a tick that ran is caught up"
	PauseIgnored = "a pause is overlooked"
	FalseWarning = "safe lists cause a warning"
	NoWarning    = "unsafe lists cause no warning"
)

var violations = [...]string{Lock: TwoHolders, Token: TokenFalls, Tick: TickTwice,
	LateTick: CaughtUp, Restored: CaughtUp, Pause: PauseIgnored}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Changes returns the changes to check. It is a function because planning takes time.
	Changes func() []Change
	Writes  []Write
	// Restarts lets any nodes restart empty, any number of times. That does not apply to pauses,
	// which only a running replica can restore.
	Restarts bool
	// Silent also checks that the clients of a deploy never warn of each other's lists.
	Silent bool
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	m := &model{Config: c, changes: c.Changes(), oracle: oracle{}}
	return search.Run[State](m, limit, false).Report()
}
