package request

import "github.com/quorumlock/quorumlock/integration/model/search"

const (
	nodes       = 3
	quorum      = nodes/2 + 1
	maxClaims   = 5
	maxRequests = 2
)

// Rules has a switch for each rule of the protocol.
type Rules struct {
	// The first rules apply to a replica that serves a request.

	// KeepNewerRecords (Q1): a request ignores only records with tokens up to the token that it
	// replaces.
	KeepNewerRecords bool
	// DistrustNewDataset (Q2): a node whose dataset is newer than the request does not count as
	// read.
	DistrustNewDataset bool
	// NotBeforeRequest (Q3): a node gets no commit until its clock has reached the time of the
	// request.
	NotBeforeRequest bool
	// NotAfterDeadline (Q4): a node refuses the commit once its clock has passed the deadline.
	NotAfterDeadline bool
	// StopIfSuperseded (Q5): a replica drops a request if any node records a rerun that replaces a
	// larger token than the request does.
	StopIfSuperseded bool
	// KeepPossibleRun (Q6): a request does not overwrite a newer record of a request if that record
	// may have been on a majority. Here a node whose dataset is newer than the tick counts as
	// unread.
	KeepPossibleRun bool

	// The next rules apply to the answer that the caller gets.

	// BegunOnMajority (Q7): the answer "begun" needs one newer record on a majority.
	BegunOnMajority bool
	// BegunByRequest (Q8): that record must belong to a request, not to a catch-up or a missed
	// tick.
	BegunByRequest bool
	// AnswerAfterDeadline (Q9): for the answer "not started", a node counts as read only once its
	// clock has passed the deadline.
	AnswerAfterDeadline bool
	// AnswerDistrustsNewDataset (Q10): like DistrustNewDataset, for the answer "not started".
	AnswerDistrustsNewDataset bool
	// AnswerSeesSuperseded (Q11): a superseded request never gets the answer "not started".
	AnswerSeesSuperseded bool

	// The next rules apply to claims that serve no request.

	// NoFirstRunAfterRerun (Q12): if any node records a rerun, the tick gets no first run and is
	// not reported as missed.
	NoFirstRunAfterRerun bool
	// NoRetryAfterRerun (Q13): if any node records a rerun, the tick gets no further attempt.
	NoRetryAfterRerun bool

	// The remaining rules apply to readers of the tick's status.

	// HideOlder (Q14): a reader ignores everything older than a rerun that is on a majority.
	HideOlder bool
	// CountSilent (Q15): a reader assumes that a node that does not answer has the rerun's record.
	CountSilent bool
	// CountRestarted (Q16): a reader assumes the same of a node whose dataset is newer than the
	// tick.
	CountRestarted bool
	// HideBeforeReplaced (Q17): a reader ignores everything older than the token that any rerun
	// replaces.
	HideBeforeReplaced bool
	// HideRetryInLost (Q18): a reader also ignores an older retry that is stored inside a newer
	// result "lost".
	HideRetryInLost bool
}

// Sound returns the protocol with all rules enabled.
func Sound() Rules {
	return Rules{
		KeepNewerRecords:          true,
		DistrustNewDataset:        true,
		NotBeforeRequest:          true,
		NotAfterDeadline:          true,
		StopIfSuperseded:          true,
		KeepPossibleRun:           true,
		BegunOnMajority:           true,
		BegunByRequest:            true,
		AnswerAfterDeadline:       true,
		AnswerDistrustsNewDataset: true,
		AnswerSeesSuperseded:      true,
		NoFirstRunAfterRerun:      true,
		NoRetryAfterRerun:         true,
		HideOlder:                 true,
		CountSilent:               true,
		CountRestarted:            true,
		HideBeforeReplaced:        true,
		HideRetryInLost:           true,
	}
}

// Config describes one check: the rules, and the bounds within which all runs are explored.
type Config struct {
	Rules Rules
	// Requests is the number of requests. They are Reruns, but see Trigger.
	Requests uint8
	// Trigger makes the first request a Trigger. The tick is then the manual run, and is in no
	// schedule.
	Trigger bool
	// Failed starts the model after the tick's first run has failed. Its record and its result are
	// on any majority.
	Failed bool
	// Claims limits the claims that send commits, including the first run of Failed.
	Claims uint8
	// Late allows late claims that report the tick as missed or lost.
	Late bool
	// Retry allows a second attempt if the first has no result, as in WithAttempts(2).
	Retry bool
	// Deadline lets the first request's deadline pass.
	Deadline bool
	// Behind lets one node's clock reach the time of the last request later than the others.
	Behind bool
	// Restarts limits the node restarts.
	Restarts uint8
}

// Check explores the model within the bounds of c and up to limit states.
func Check(c Config, limit int) search.Report {
	return search.Run[State](&model{c}, limit, false).Report()
}
