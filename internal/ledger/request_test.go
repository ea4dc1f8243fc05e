package ledger

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/script"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// The requests were made a minute before the nodes are read. Their deadline has passed.
const (
	madeAt   = askedAt - 60_000
	deadline = madeAt + 20_000
)

// claims are the claims of one tick, named by letters in the order of their fencing tokens. The
// replica under test made O and did not start it.
var claims = map[string]string{
	"A": "ql1:A/x",            // the first run
	"B": "ql1:B/x",            // a further attempt, or a catch-up run
	"L": "ql1:L/x",            // closes the tick as lost
	"M": "ql1:M/x.m",          // a manual run
	"O": rerunOwner("O", "A"), // reruns of A
	"R": rerunOwner("R", "A"),
	"S": rerunOwner("S", "R"), // a rerun of R
}

func rerunOwner(name, replaced string) string {
	return RequestOwner("ql1:"+name+"/x", rerunOf(replaced))
}

func rerunOf(replaced string) script.Control {
	return script.Control{ControlKey: script.ControlKey{Kind: script.ControlRerun, At: tickAt},
		Version: madeAt * 1000, Expires: deadline, Replaces: tokenOf(replaced), Attempt: 2}
}

func isO(owner string) bool { return owner == claims["O"] }

// nodesWith builds the nodes' records of the tick from a text that separates nodes by commas. A
// node is "silent", or has any of these words:
//
//   - a claim, for its tick record; "A:try" gives another state than once
//   - "A=fail" for a run result; "L=lost" holds the attempt B
//   - "restarted" (since the tick) or "new" (since the request), and "pruned"
//   - "early" (the clock is at the deadline) or "behind" (it is before the request)
func nodesWith(text string) (jobs []*script.Job) {
	for node := range strings.SplitSeq(text, ",") {
		j, t := nodeWith("-"), script.Tick{At: tickAt}
		for word := range strings.FieldsSeq(node) {
			switch word {
			case "silent":
				j = nil
			case "restarted":
				j.Since = time.Duration(tickAt) * time.Millisecond
			case "new":
				j.Since = time.Duration(madeAt) * time.Millisecond
			case "pruned":
				j.PrunedUpTo = tickAt
			case "early":
				j.Time = time.Duration(deadline) * time.Millisecond
			case "behind":
				j.Time = time.Duration(madeAt-1) * time.Millisecond
			default:
				addEntry(&t, word)
				j.Ticks = []script.Tick{t}
			}
		}
		jobs = append(jobs, j)
	}
	return jobs
}

func addEntry(t *script.Tick, word string) {
	result := func(name, outcome string) script.RunResult {
		return script.RunResult{Fencing: tokenOf(name), Attempt: 1, Outcome: outcome, Owner: claims[name]}
	}
	switch name, rest := word[:1], word[1:]; {
	case rest == "":
		addEntry(t, name+":once")
	case rest[0] == ':':
		t.Record = script.TickRecord{Fencing: tokenOf(name), State: rest[1:], Owner: claims[name]}
	case rest == "=lost":
		t.Result = result(name, script.OutcomeLost)
		t.Result.Err = result("B", script.OutcomeTry).String()
	case rest == "=pause":
		t.Result = result(name, script.OutcomeSkip)
		t.Result.Err = script.StatePause
	default:
		t.Result = result(name, rest[1:])
	}
}

func TestRequestOwner(t *testing.T) {
	t.Parallel()
	token := vote.NewToken("web.1.m")
	manual := RequestOwner(token, script.Control{ControlKey: script.ControlKey{Kind: script.ControlRun}})
	for owner, want := range map[string]string{
		token:                             "false false 1 0",
		manual:                            "true false 1 0",
		RequestOwner(token, rerunOf("A")): fmt.Sprint("false true 2 ", tokenOf("A")),
		"ql1:web.1.m/damaged.r":           "false true 1 0",
	} {
		attempt, replaces := parseRerun(owner)
		got := fmt.Sprint(IsManual(owner), IsRerun(owner), attempt, replaces)
		if got != want || vote.Identity(owner) != "web.1.m" {
			t.Errorf("%s: got %s by %q, want %s", owner, got, vote.Identity(owner), want)
		}
	}
}

// Each request here is a rerun of A.
func TestDecideRequest(t *testing.T) {
	t.Parallel()
	free := func(nodes vote.Set) RequestDecision { return RequestDecision{Verdict: RequestFree, Nodes: nodes} }
	var undecided RequestDecision
	for _, c := range []struct {
		name, nodes string
		want        RequestDecision
	}{
		{"Q1: the replaced run is ignored", "A, A, A", free(0b111)},
		{"Q1: it was served", "R, R, A", RequestDecision{Verdict: RequestTaken, Owner: claims["R"]}},
		{"Q1: it may have been served", "R, A, silent", undecided},
		{"Q1: our own commit did not start", "O, O, silent", free(0b011)},
		{"a dead replica's commit on a minority", "R, A, A", free(0b111)},
		{"Q2: a restart before the request does no harm", "restarted, restarted, restarted", free(0b111)},
		{"Q2: a majority restarted since the request", "new, new, A", undecided},
		{"a majority has pruned the tick", "pruned, pruned, A", undecided},
		{"an old failure is kept despite pruning", "pruned A, pruned A, pruned", free(0b111)},
		{"Q3: no commit to a node that is behind", "A, A behind, A", free(0b101)},
		{"Q3: too few clocks have reached the request", "A, A behind, silent", undecided},
		{"Q5: a later rerun on one node", "S, R, A", RequestDecision{Verdict: RequestSuperseded}},
		{"Q6: a restarted node may have had the rerun", "R, restarted, A", undecided},
		{"Q6: or the manual run", "M, restarted, A", undecided},
		{"Q6 protects only requests", "B, restarted, A", free(0b111)},
	} {
		if got := DecideRequest(rerunOf("A"), readsOf(nodesWith(c.nodes), tickAt), isO); got != c.want {
			t.Errorf("%s: %s: got %+v, want %+v", c.name, c.nodes, got, c.want)
		}
	}
	reads := readsOf(nodesWith("A, A, A"), tickAt)
	reads[0].Granted = false
	if got := DecideRequest(rerunOf("A"), reads, isO); got != free(0b110) {
		t.Errorf("Q3: got %+v, want no commit to the node that had not granted the claim", got)
	}
}

// Each request here is a rerun of A.
func TestDecideAnswer(t *testing.T) {
	t.Parallel()
	by := func(v AnswerVerdict, name string, attempt int) Answer {
		return Answer{Verdict: v, Token: tokenOf(name), Owner: claims[name], Attempt: attempt}
	}
	var pending Answer
	for _, c := range []struct {
		name, nodes string
		want        Answer
	}{
		{"Q7: on a majority", "R early, R early, silent", by(AnswerBegun, "R", 2)},
		{"Q7: a manual run", "M, M, ", by(AnswerBegun, "M", 1)},
		{"Q7: one node is not enough", "R, A, silent", pending},
		{"Q8: a catch-up run came first", "B, B, A", by(AnswerTaken, "B", 1)},
		{"Q9: the deadline has passed", "A, A, silent", Answer{Verdict: AnswerNotStarted}},
		{"Q9: a commit on a minority", "R, A, A", Answer{Verdict: AnswerNotStarted}},
		{"Q9: a majority can still take a commit", "A early, A early, A", pending},
		{"Q10: a majority restarted since the request", "new, new, A", pending},
		{"Q11: a later rerun overwrote a record", "S, R, A", Answer{Verdict: AnswerSuperseded}},
		{"no node answers", "silent, silent, silent", pending},
	} {
		if got := DecideAnswer(rerunOf("A"), nodesWith(c.nodes)); got != c.want {
			t.Errorf("%s: %s: got %+v, want %+v", c.name, c.nodes, got, c.want)
		}
	}
}

func TestClaimsThatServeNoRequest(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, nodes string
		onTime      vote.TickVerdict
		late        LateVerdict
		attempt     int // only checked for LateLost
	}{
		{"no rerun", "A, , ", vote.TickFree, LateMissed, 0},
		{"an interrupted run", "A:try, A:try, ", vote.TickTaken, LateLost, 2},
		{"Q12: a rerun overwrote one of two records", "R, A, ", vote.TickTaken, LateLost, 0},
		{"Q12: our own rerun did", "O, A, ", vote.TickTaken, LateLost, 0},
		{"Q13: a rerun that promises no result", "R:run, A:try, A:try", vote.TickTaken, LateLost, 0},
		{"Q13: a manual run", "M:try, M:try, ", vote.TickTaken, LateLost, 0},
		{"a replaced result does not close the tick", "R, R, A A=fail", vote.TickTaken, LateLost, 0},
		{"a paused tick", "A:pause, A:pause, ", vote.TickTaken, LateClosed, 0},
	} {
		jobs := nodesWith(c.nodes)
		reads := NewSnapshot(jobs).Tick(tickAt, 0b111)
		first := readsOf(jobs, tickAt)
		for i := range first {
			first[i].Knows = true
		}
		onTime, _, _ := DecideFirstRun(first, isO)
		late, attempt := DecideLate(reads, isO), 0
		if late == LateLost {
			attempt = DecideAttempt(reads, isO).Number
		}
		if onTime != c.onTime || late != c.late || attempt != c.attempt {
			t.Errorf("%s: %s: got %d, %d, %d; want %d, %d, %d", c.name, c.nodes, onTime, late, attempt,
				c.onTime, c.late, c.attempt)
		}
	}
}

func TestStatusAfterOperatorActions(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, nodes string
		want        string // status, the claim of the token, replica, attempt, manual, rerun
	}{
		{"paused", "A:pause, A:pause, ", "paused A  1 false false"},
		{"paused, by its result", "A=pause, silent, silent", "paused A  1 false false"},
		{"a manual run", "M M=ok, M, ", "done M M 1 true false"},
		{"a lost manual run", "M, M, ", "lost M M 1 true false"},
		{"a finished rerun", "R R=ok, R, A A=fail", "done R R 1 false true"},
		{"a rerun that cannot have started", "R, A A=fail, A A=fail", "failed A A 1 false false"},
		{"Q14: a node missed the rerun", "R, R, A A=fail", "lost R R 2 false true"},
		{"Q15: a silent node may have the rerun", "R, silent, A A=fail", "lost R R 2 false true"},
		{"Q16: a restarted node may have had it", "R, restarted, A A=fail", "lost R R 2 false true"},
		{"Q17: a second rerun overwrote the first", "S, R, A A=fail", "lost R R 2 false true"},
		{"Q17: no record of the replaced run is left", "R, , ", "lost A  1 false false"},
		{"Q17: the replaced run gets no further attempt", "R, A:try, ", "lost A A 1 false false"},
		{"Q17: the replaced record closed the tick", "R, A:miss, ", "missed A  1 false false"},
		{"Q17: an older record is on a majority", "S, A, A", "lost R  1 false false"},
		{"a lost result from before the rerun", "R:run, R:run, A L=lost", "taken R R 2 false true"},
	} {
		if got := describe(MergeJob(nodesWith(c.nodes), 1).Ticks[0]); got != c.want {
			t.Errorf("%s: %s: got %q, want %q", c.name, c.nodes, got, c.want)
		}
	}
}

func describe(f TickStatus) string {
	return fmt.Sprintf("%v %c %s %d %v %v", f.Status, rune(f.Token%1000), f.Replica, f.Attempt, f.Manual,
		f.Rerun)
}

// Q18: a late claim closed the rerun as lost on a node that still had an attempt of the first run.
func TestAttemptInsideLostResultIsHidden(t *testing.T) {
	t.Parallel()
	jobs := nodesWith("R, R, A L=lost")
	jobs[2].Ticks[0].Result.Fencing = tokenOf("S")
	if got, want := describe(MergeJob(jobs, 1).Ticks[0]), "lost R R 2 false true"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if jobs[2].Ticks[0].LastAttempt().Owner == "" {
		t.Error("MergeJob modified its argument")
	}
}

func TestManualRunIsNoScheduledTick(t *testing.T) {
	t.Parallel()
	if h := MergeJob(nodesWith("M, , "), 1); len(h.Ticks) != 0 {
		t.Errorf("a commit on a minority: got %+v, want no tick", h.Ticks)
	}
	if !WasScheduled(nodesWith("M M=ok, M, M=ok"), "every day", tickAt-1000) {
		t.Error("a manual run hides that an earlier tick was scheduled")
	}
}

func TestPausedTickDoesNotHideAFailure(t *testing.T) {
	t.Parallel()
	jobs := nodesWith("B:pause, B=pause")
	if NewSnapshot(jobs).NewestFailed() {
		t.Error("a paused tick counts as a failure")
	}
	for _, j := range jobs {
		j.Ticks = append(j.Ticks, script.Tick{At: tickAt - 1000,
			Result: script.RunResult{Outcome: script.OutcomeFail}})
		if !NewSnapshot([]*script.Job{j}).NewestFailed() {
			t.Errorf("%+v hides the failure before it", j.Ticks[0])
		}
	}
}

// A node that missed a rerun keeps the earlier status, possibly for longer than the other nodes
// keep the tick.
func TestStatusFromBeforeAPrunedRerunIsNotShown(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[string]Status{
		"A A=fail, pruned, pruned":              StatusUnknown,
		"A=pause, pruned, silent":               StatusUnknown,
		"A A=fail, pruned, restarted":           StatusUnknown,
		"A A=fail, A A=fail, pruned":            StatusFailed,
		"A A=fail, restarted, silent":           StatusFailed,
		"A A=fail, restarted pruned, restarted": StatusUnknown,
		"A A=ok, pruned, pruned":                StatusDone,
	} {
		jobs := nodesWith(nodes)
		if got := MergeJob(jobs, MaxTicks, tickAt).Ticks[0].Status; got != want {
			t.Errorf("%s: got %v, want %v", nodes, got, want)
		}
		if got := MergeJob(jobs, MaxTicks).Ticks; want == StatusUnknown && len(got) > 0 {
			t.Errorf("%s: got %v, want no ticks", nodes, got)
		}
	}
}

func TestLostRunWithoutRunLockMayBeRunning(t *testing.T) {
	t.Parallel()
	for nodes, want := range map[string]bool{
		"A:run L=lost, restarted L=lost, restarted L=lost":  true,
		"A:once L=lost, restarted L=lost, restarted L=lost": false,
		"A:run L=lost, restarted A=ok, restarted L=lost":    false,
	} {
		if got := (Snapshot{nodes: nodesWith(nodes)}).MayBeRunning(); got != want {
			t.Errorf("%s: got %v, want %v", nodes, got, want)
		}
	}
}
