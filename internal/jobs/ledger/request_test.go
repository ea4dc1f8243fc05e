package ledger

import (
	"fmt"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// The requests were made a minute before the nodes are read. Their deadline has passed.
const (
	madeAt   = askedAt - 60_000
	deadline = madeAt + 20_000
)

// The owners of the claims of one tick, in the order of their fencing tokens.
var (
	firstRun    = "ql1:A/x"
	laterRun    = "ql1:B/x" // a further attempt, or a catch-up run
	closer      = "ql1:L/x" // closes the tick as lost
	manualRun   = "ql1:M/x.m"
	ownRerun    = RequestOwner("ql1:O/x", rerunOf(firstRun)) // by the replica under test
	rerun       = RequestOwner("ql1:R/x", rerunOf(firstRun))
	secondRerun = RequestOwner("ql1:S/x", rerunOf(rerun))
)

func rerunOf(replaced string) jobscript.Control {
	return jobscript.Control{Kind: jobscript.ControlRerun, At: tickAt, Version: madeAt * 1000,
		Expires: deadline, Replaces: tokenOf(replaced), Attempt: 2}
}

// isAbandoned reports whether the replica under test made a claim and did not start it.
func isAbandoned(owner string) bool { return owner == ownRerun }

var (
	hasFirstRun     = intact.record(firstRun)
	hasFailure      = hasFirstRun.result(firstRun, jobscript.OutcomeFail)
	hasRetryableRun = hasFirstRun.inState(jobscript.StateTry)
	hasLaterRun     = intact.record(laterRun)
	hasManualRun    = intact.record(manualRun)
	hasOwnRerun     = intact.record(ownRerun)
	hasRerun        = intact.record(rerun)
	hasSecondRerun  = intact.record(secondRerun)

	restartedSinceTick    = intact.restartedAt(tickAt)
	restartedSinceRequest = intact.restartedAt(madeAt)
)

func (n node) restartedAt(ms int64) node {
	n.stored.Since = time.Duration(ms) * time.Millisecond
	return n
}

func (n node) clockAt(ms int64) node {
	n.stored.Time = time.Duration(ms) * time.Millisecond
	return n
}

// pruned adds that the node has pruned its history up to the tick.
func (n node) pruned() node {
	n.stored.PrunedUpTo = tickAt
	return n
}

// closedAsLost adds the result with which closer has closed the attempt laterRun as lost.
func (n node) closedAsLost() node {
	attempt := n.result(laterRun, jobscript.OutcomeTry).tick.Result
	n = n.result(closer, jobscript.OutcomeLost)
	n.tick.Result.Err = attempt.String()
	return n
}

// pausedResult adds the result of a tick that was skipped because the job was paused.
func (n node) pausedResult(owner string) node {
	n = n.result(owner, jobscript.OutcomeSkip)
	n.tick.Result.Err = jobscript.StatePause
	return n
}

func TestRequestOwner(t *testing.T) {
	t.Parallel()
	token := vote.NewToken("web.1.m")
	run := jobscript.Control{Kind: jobscript.ControlRun}
	type parsed struct {
		manual, rerun bool
		attempt       int
		replaces      uint64
	}
	for _, c := range []struct {
		name, owner string
		want        parsed
	}{
		{"a scheduled run", token, parsed{attempt: 1}},
		{"a manual run", RequestOwner(token, run), parsed{manual: true, attempt: 1}},
		{"a rerun", RequestOwner(token, rerunOf(firstRun)),
			parsed{rerun: true, attempt: 2, replaces: tokenOf(firstRun)}},
		{"a damaged rerun", "ql1:web.1.m/damaged.r", parsed{rerun: true, attempt: 1}},
	} {
		got := parsed{manual: IsManual(c.owner), rerun: IsRerun(c.owner)}
		got.attempt, got.replaces = parseRerun(c.owner)
		if replica := vote.Identity(c.owner); got != c.want || replica != "web.1.m" {
			t.Errorf("%s: got %+v by %q, want %+v by web.1.m", c.name, got, replica, c.want)
		}
	}
}

// Each request here is a rerun of firstRun.
func TestDecideRequest(t *testing.T) {
	t.Parallel()
	free := func(nodes vote.Set) RequestDecision {
		return RequestDecision{Verdict: RequestFree, Nodes: nodes}
	}
	var undecided RequestDecision
	for _, c := range []struct {
		name  string
		nodes []node
		want  RequestDecision
	}{
		{"Q1: the replaced run is ignored",
			[]node{hasFirstRun, hasFirstRun, hasFirstRun}, free(0b111)},
		{"Q1: it was served",
			[]node{hasRerun, hasRerun, hasFirstRun},
			RequestDecision{Verdict: RequestTaken, Owner: rerun}},
		{"Q1: it may have been served", []node{hasRerun, hasFirstRun, silent}, undecided},
		{"Q1: our own commit did not start", []node{hasOwnRerun, hasOwnRerun, silent}, free(0b011)},
		{"a dead replica's commit on a minority",
			[]node{hasRerun, hasFirstRun, hasFirstRun}, free(0b111)},
		{"Q2: a restart before the request does no harm",
			[]node{restartedSinceTick, restartedSinceTick, restartedSinceTick}, free(0b111)},
		{"Q2: a majority restarted since the request",
			[]node{restartedSinceRequest, restartedSinceRequest, hasFirstRun}, undecided},
		{"a majority has pruned the tick",
			[]node{intact.pruned(), intact.pruned(), hasFirstRun}, undecided},
		{"an old failure is kept despite pruning",
			[]node{hasFirstRun.pruned(), hasFirstRun.pruned(), intact.pruned()}, free(0b111)},
		{"Q3: no commit to a node that is behind",
			[]node{hasFirstRun, hasFirstRun.clockAt(madeAt - 1), hasFirstRun}, free(0b101)},
		{"Q3: too few clocks have reached the request",
			[]node{hasFirstRun, hasFirstRun.clockAt(madeAt - 1), silent}, undecided},
		{"Q5: a later rerun on one node",
			[]node{hasSecondRerun, hasRerun, hasFirstRun},
			RequestDecision{Verdict: RequestSuperseded}},
		{"Q6: a restarted node may have had the rerun",
			[]node{hasRerun, restartedSinceTick, hasFirstRun}, undecided},
		{"Q6: a restarted node may have had the manual run",
			[]node{hasManualRun, restartedSinceTick, hasFirstRun}, undecided},
		{"Q6 protects only requests",
			[]node{hasLaterRun, restartedSinceTick, hasFirstRun}, free(0b111)},
	} {
		reads := readsOf(jobsOf(c.nodes...), tickAt)
		if got := DecideRequest(rerunOf(firstRun), reads, isAbandoned); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
	reads := readsOf(jobsOf(hasFirstRun, hasFirstRun, hasFirstRun), tickAt)
	reads[0].Granted = false
	if got := DecideRequest(rerunOf(firstRun), reads, isAbandoned); got != free(0b110) {
		t.Errorf("Q3: got %+v, want no commit to the node that had not granted the claim", got)
	}
}

// Each request here is a rerun of firstRun.
func TestDecideAnswer(t *testing.T) {
	t.Parallel()
	by := func(v AnswerVerdict, owner string, attempt int) Answer {
		return Answer{Verdict: v, Token: tokenOf(owner), Owner: owner, Attempt: attempt}
	}
	var pending Answer
	for _, c := range []struct {
		name  string
		nodes []node
		want  Answer
	}{
		{"Q7: on a majority",
			[]node{hasRerun.clockAt(deadline), hasRerun.clockAt(deadline), silent},
			by(AnswerBegun, rerun, 2)},
		{"Q7: a manual run",
			[]node{hasManualRun, hasManualRun, intact}, by(AnswerBegun, manualRun, 1)},
		{"Q7: one node is not enough", []node{hasRerun, hasFirstRun, silent}, pending},
		{"Q8: a catch-up run came first",
			[]node{hasLaterRun, hasLaterRun, hasFirstRun}, by(AnswerTaken, laterRun, 1)},
		{"Q9: the deadline has passed",
			[]node{hasFirstRun, hasFirstRun, silent}, Answer{Verdict: AnswerNotStarted}},
		{"Q9: a commit on a minority",
			[]node{hasRerun, hasFirstRun, hasFirstRun}, Answer{Verdict: AnswerNotStarted}},
		{"Q9: a majority can still take a commit",
			[]node{hasFirstRun.clockAt(deadline), hasFirstRun.clockAt(deadline), hasFirstRun},
			pending},
		{"Q10: a majority restarted since the request",
			[]node{restartedSinceRequest, restartedSinceRequest, hasFirstRun}, pending},
		{"Q11: a later rerun overwrote a record",
			[]node{hasSecondRerun, hasRerun, hasFirstRun}, Answer{Verdict: AnswerSuperseded}},
		{"no node answers", []node{silent, silent, silent}, pending},
	} {
		if got := DecideAnswer(rerunOf(firstRun), jobsOf(c.nodes...)); got != c.want {
			t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
		}
	}
}

func TestClaimsThatServeNoRequest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name    string
		nodes   []node
		onTime  vote.TickVerdict
		late    LateVerdict
		attempt int // only checked for LateLost
	}{
		{"no rerun", []node{hasFirstRun, intact, intact}, vote.TickFree, LateMissed, 0},
		{"an interrupted run",
			[]node{hasRetryableRun, hasRetryableRun, intact}, vote.TickTaken, LateLost, 2},
		{"Q12: a rerun overwrote one of two records",
			[]node{hasRerun, hasFirstRun, intact}, vote.TickTaken, LateLost, 0},
		{"Q12: our own rerun overwrote one of two records",
			[]node{hasOwnRerun, hasFirstRun, intact}, vote.TickTaken, LateLost, 0},
		{"Q13: a rerun that promises no result",
			[]node{hasRerun.inState(jobscript.StateRun), hasRetryableRun, hasRetryableRun},
			vote.TickTaken, LateLost, 0},
		{"Q13: a manual run", []node{
			hasManualRun.inState(jobscript.StateTry),
			hasManualRun.inState(jobscript.StateTry),
			intact,
		}, vote.TickTaken, LateLost, 0},
		{"a replaced result does not close the tick",
			[]node{hasRerun, hasRerun, hasFailure}, vote.TickTaken, LateLost, 0},
		{"a paused tick", []node{
			hasFirstRun.inState(jobscript.StatePause),
			hasFirstRun.inState(jobscript.StatePause),
			intact,
		}, vote.TickTaken, LateClosed, 0},
	} {
		jobs := jobsOf(c.nodes...)
		reads := NewSnapshot(jobs).Tick(tickAt, 0b111)
		first := readsOf(jobs, tickAt)
		for i := range first {
			first[i].Knows = true
		}
		onTime, _, _ := DecideFirstRun(first, isAbandoned)
		late, attempt := DecideLate(reads, isAbandoned), 0
		if late == LateLost {
			attempt = DecideAttempt(reads, isAbandoned).Number
		}
		if onTime != c.onTime || late != c.late || attempt != c.attempt {
			t.Errorf("%s: got the verdicts %d on time and %d late, attempt %d; want %d, %d, %d",
				c.name, onTime, late, attempt, c.onTime, c.late, c.attempt)
		}
	}
}

func TestStatusAfterOperatorActions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []node
		want  shownTick
	}{
		{"paused", []node{
			hasFirstRun.inState(jobscript.StatePause),
			hasFirstRun.inState(jobscript.StatePause),
			intact,
		}, shownTick{status: StatusPaused, claim: firstRun, attempt: 1, noReplica: true}},
		{"paused, by its result",
			[]node{intact.pausedResult(firstRun), silent, silent},
			shownTick{status: StatusPaused, claim: firstRun, attempt: 1, noReplica: true}},
		{"a manual run",
			[]node{hasManualRun.result(manualRun, jobscript.OutcomeOK), hasManualRun, intact},
			shownTick{status: StatusDone, claim: manualRun, attempt: 1, manual: true}},
		{"a lost manual run",
			[]node{hasManualRun, hasManualRun, intact},
			shownTick{status: StatusLost, claim: manualRun, attempt: 1, manual: true}},
		{"a finished rerun",
			[]node{hasRerun.result(rerun, jobscript.OutcomeOK), hasRerun, hasFailure},
			shownTick{status: StatusDone, claim: rerun, attempt: 1, rerun: true}},
		{"a rerun that cannot have started",
			[]node{hasRerun, hasFailure, hasFailure},
			shownTick{status: StatusFailed, claim: firstRun, attempt: 1}},
		{"Q14: a node missed the rerun",
			[]node{hasRerun, hasRerun, hasFailure},
			shownTick{status: StatusLost, claim: rerun, attempt: 2, rerun: true}},
		{"Q15: a silent node may have the rerun",
			[]node{hasRerun, silent, hasFailure},
			shownTick{status: StatusLost, claim: rerun, attempt: 2, rerun: true}},
		{"Q16: a restarted node may have had the rerun",
			[]node{hasRerun, restartedSinceTick, hasFailure},
			shownTick{status: StatusLost, claim: rerun, attempt: 2, rerun: true}},
		{"Q17: a second rerun overwrote the first",
			[]node{hasSecondRerun, hasRerun, hasFailure},
			shownTick{status: StatusLost, claim: rerun, attempt: 2, rerun: true}},
		{"Q17: no record of the replaced run is left",
			[]node{hasRerun, intact, intact},
			shownTick{status: StatusLost, claim: firstRun, attempt: 1, noReplica: true}},
		{"Q17: the replaced run gets no further attempt",
			[]node{hasRerun, hasRetryableRun, intact},
			shownTick{status: StatusLost, claim: firstRun, attempt: 1}},
		{"Q17: the replaced record closed the tick",
			[]node{hasRerun, hasFirstRun.inState(jobscript.StateMiss), intact},
			shownTick{status: StatusMissed, claim: firstRun, attempt: 1, noReplica: true}},
		{"Q17: an older record is on a majority",
			[]node{hasSecondRerun, hasFirstRun, hasFirstRun},
			shownTick{status: StatusLost, claim: rerun, attempt: 1, noReplica: true}},
		{"a lost result from before the rerun", []node{
			hasRerun.inState(jobscript.StateRun),
			hasRerun.inState(jobscript.StateRun),
			hasFirstRun.closedAsLost(),
		}, shownTick{status: StatusTaken, claim: rerun, attempt: 2, rerun: true}},
	} {
		c.want.check(t, c.name, MergeJob(jobsOf(c.nodes...), 1).Ticks[0])
	}
}

// A shownTick is what the history is expected to show of a tick.
type shownTick struct {
	status        Status
	claim         string // the owner whose token and replica are shown
	noReplica     bool   // only the token is shown
	attempt       int
	manual, rerun bool
}

func (s shownTick) check(t *testing.T, name string, got TickStatus) {
	t.Helper()
	want := TickStatus{Status: s.status, Token: tokenOf(s.claim), Attempt: s.attempt,
		Manual: s.manual, Rerun: s.rerun}
	if !s.noReplica {
		want.Replica = vote.Identity(s.claim)
	}
	if describe(got) != describe(want) {
		t.Errorf("%s: got %s; want %s", name, describe(got), describe(want))
	}
}

func describe(f TickStatus) string {
	return fmt.Sprintf("%v, token %d, replica %q, attempt %d, manual %v, rerun %v",
		f.Status, f.Token, f.Replica, f.Attempt, f.Manual, f.Rerun)
}

// Q18: a late claim closed the rerun as lost on a node that still had an attempt of the first run.
func TestAttemptInsideLostResultIsHidden(t *testing.T) {
	t.Parallel()
	jobs := jobsOf(hasRerun, hasRerun, hasFirstRun.closedAsLost())
	jobs[2].Ticks[0].Result.Fencing = tokenOf(secondRerun)
	want := shownTick{status: StatusLost, claim: rerun, attempt: 2, rerun: true}
	want.check(t, "the merged tick", MergeJob(jobs, 1).Ticks[0])
	if jobs[2].Ticks[0].LastAttempt().Owner == "" {
		t.Error("MergeJob modified its argument")
	}
}

func TestManualRunIsNoScheduledTick(t *testing.T) {
	t.Parallel()
	if h := MergeJob(jobsOf(hasManualRun, intact, intact), 1); len(h.Ticks) != 0 {
		t.Errorf("a commit on a minority: got %+v, want no tick", h.Ticks)
	}
	jobs := jobsOf(
		hasManualRun.result(manualRun, jobscript.OutcomeOK),
		hasManualRun,
		intact.result(manualRun, jobscript.OutcomeOK),
	)
	if !WasScheduled(jobs, "every day", tickAt-1000) {
		t.Error("a manual run hides that an earlier tick was scheduled")
	}
}

func TestPausedTickDoesNotHideAFailure(t *testing.T) {
	t.Parallel()
	jobs := jobsOf(hasLaterRun.inState(jobscript.StatePause), intact.pausedResult(laterRun))
	if NewSnapshot(jobs).NewestFailed() {
		t.Error("a paused tick counts as a failure")
	}
	for _, j := range jobs {
		j.Ticks = append(j.Ticks, jobscript.Tick{At: tickAt - 1000,
			Result: jobscript.RunResult{Outcome: jobscript.OutcomeFail}})
		if !NewSnapshot([]*jobscript.Job{j}).NewestFailed() {
			t.Errorf("%+v hides the failure before it", j.Ticks[0])
		}
	}
}

// A node that missed a rerun keeps the earlier status, possibly for longer than the other nodes
// keep the tick.
func TestStatusFromBeforeAPrunedRerunIsNotShown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []node
		want  Status
	}{
		{"a failure that a majority has pruned",
			[]node{hasFailure, intact.pruned(), intact.pruned()}, StatusUnknown},
		{"a pause that one node has pruned, while one is down",
			[]node{intact.pausedResult(firstRun), intact.pruned(), silent}, StatusUnknown},
		{"a failure that one node has pruned, while one has restarted",
			[]node{hasFailure, intact.pruned(), restartedSinceTick}, StatusUnknown},
		{"a failure on a majority", []node{hasFailure, hasFailure, intact.pruned()}, StatusFailed},
		{"a failure that no node has pruned",
			[]node{hasFailure, restartedSinceTick, silent}, StatusFailed},
		{"a failure that a restarted node has pruned",
			[]node{hasFailure, restartedSinceTick.pruned(), restartedSinceTick}, StatusUnknown},
		{"a success that a majority has pruned", []node{
			hasFirstRun.result(firstRun, jobscript.OutcomeOK),
			intact.pruned(),
			intact.pruned(),
		}, StatusDone},
	} {
		jobs := jobsOf(c.nodes...)
		if got := MergeJob(jobs, MaxTicks, tickAt).Ticks[0].Status; got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
		if got := MergeJob(jobs, MaxTicks).Ticks; c.want == StatusUnknown && len(got) > 0 {
			t.Errorf("%s: got %v, want no ticks", c.name, got)
		}
	}
}

func TestLostRunWithoutRunLockMayBeRunning(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name  string
		nodes []node
		want  bool
	}{
		{"a lost run without a run lock", []node{
			hasFirstRun.inState(jobscript.StateRun).closedAsLost(),
			restartedSinceTick.closedAsLost(),
			restartedSinceTick.closedAsLost(),
		}, true},
		{"a lost run that had the run lock", []node{
			hasFirstRun.closedAsLost(),
			restartedSinceTick.closedAsLost(),
			restartedSinceTick.closedAsLost(),
		}, false},
		{"one node has the result of the run", []node{
			hasFirstRun.inState(jobscript.StateRun).closedAsLost(),
			restartedSinceTick.result(firstRun, jobscript.OutcomeOK),
			restartedSinceTick.closedAsLost(),
		}, false},
	} {
		if got := (Snapshot{nodes: jobsOf(c.nodes...)}).MayBeRunning(); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// Q6: another replica's rerun may have run with three of five nodes. One of them has its record,
// one has restarted, and on the third its commit can still arrive.
func TestRequestKeepsARecordThatAnUngrantedNodeMayComplete(t *testing.T) {
	t.Parallel()
	reads := readsOf(jobsOf(hasRerun, restartedSinceTick, intact, intact, intact), tickAt)
	if got := DecideRequest(rerunOf(firstRun), reads, isAbandoned); got.Verdict != RequestFree {
		t.Errorf("all nodes have granted the claim: got %+v, want free", got)
	}
	reads[2].Granted = false
	if got := DecideRequest(rerunOf(firstRun), reads, isAbandoned); got.Verdict != RequestUndecided {
		t.Errorf("one node has not: got %+v, want undecided", got)
	}
}
