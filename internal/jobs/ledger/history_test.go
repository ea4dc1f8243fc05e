package ledger

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/quorum/vote"
)

// A tick stays in the list of waiting ticks for a while after it has started.
func TestTickThatMayHaveStartedDoesNotWaitForARun(t *testing.T) {
	t.Parallel()
	claimed := intact.record("a").inState(jobscript.StateTry)
	for _, c := range []struct {
		name  string
		nodes []node
		want  bool
	}{
		{"no node has a record", []node{intact, intact, intact}, true},
		{"no record can be on a majority", []node{silent, intact, intact}, true},
		{"a record on a minority", []node{claimed, intact, intact}, true},
		{"a record on a majority", []node{claimed, claimed, intact}, false},
		{"the silent node may have the second record", []node{silent, claimed, intact}, false},
		{"a silent and a wiped node may have had the record",
			[]node{silent, claimed, wiped}, false},
	} {
		jobs := jobsOf(c.nodes...)
		for _, j := range jobs {
			if j != nil {
				j.WaitingForRun = []int64{tickAt}
			}
		}
		ticks := MergeJob(jobs, MaxTicks).Ticks
		if waits := len(ticks) > 0 && ticks[0].WaitsForRun; waits != c.want {
			t.Errorf("%s: got %q, want WaitsForRun %v", c.name, ticks, c.want)
		}
	}
}

func TestStatus(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name      string
		nodes     []node
		want      Status
		by        string
		nodeCount int
	}{
		{"a result on one node is enough",
			[]node{intact, intact, intact.record("A").timedResult("A", jobscript.OutcomeOK)},
			StatusDone, "A", 1},
		{"one result counts while two nodes are down",
			[]node{silent, silent, intact.timedResult("A", jobscript.OutcomeFail)},
			StatusFailed, "A", 1},
		{"a run in a Locker", []node{
			intact.record("A").timedResult("A", jobscript.OutcomeEnd),
			intact.record("A").timedResult("A", jobscript.OutcomeEnd),
			intact,
		}, StatusTaken, "A", 2},
		{"the result of the newest claim counts", []node{
			intact.timedResult("B", jobscript.OutcomeFail),
			intact.timedResult("A", jobscript.OutcomeOK),
			intact.timedResult("A", jobscript.OutcomeOK),
		}, StatusFailed, "B", 1},
		{"no result is stored",
			[]node{intact.record("A"), intact.record("A"), intact}, StatusLost, "A", 2},
		{"an older version ran it", []node{
			intact.record("A").inState(jobscript.StateRun),
			intact.record("A").inState(jobscript.StateRun),
			intact,
		}, StatusTaken, "A", 2},
		{"it was skipped", []node{
			intact.record("A").inState(jobscript.StateSkip),
			intact.record("A").inState(jobscript.StateSkip),
			intact,
		}, StatusSkipped, "A", 2},
		{"a node missed that it was skipped", []node{
			intact.record("A").inState(jobscript.StateSkip),
			intact.record("A"),
			intact.record("A"),
		}, StatusSkipped, "A", 3},
		{"a replica closed it", []node{
			intact.record("A").inState(jobscript.StateMiss),
			intact.record("A").inState(jobscript.StateMiss),
			intact,
		}, StatusMissed, "", 2},
		{"no replica claimed it", []node{intact, intact, silent}, StatusMissed, "", 2},
		{"replicas died before reaching a majority",
			[]node{intact.record("A"), intact.record("B"), intact}, StatusMissed, "", 1},
		{"a majority is down", []node{intact, silent, silent}, StatusUnknown, "", 0},
		{"the unreachable node may have the second record",
			[]node{intact.record("A"), intact, silent}, StatusUnknown, "A", 1},
		{"an outcome of a later version",
			[]node{intact.record("A").timedResult("A", "later"), intact.record("A"), intact},
			StatusLost, "A", 2},
	} {
		got := MergeJob(jobsOf(c.nodes...), 0, tickAt).Ticks[0]
		if got.Status != c.want || got.Replica != c.by || got.Nodes != c.nodeCount {
			t.Errorf("%s: got %v by %q on %d nodes; want %v, %q, %d", c.name, got.Status, got.Replica,
				got.Nodes, c.want, c.by, c.nodeCount)
		}
	}
}

// The run lock shows whether a run is in progress, and only the newest unfinished run can hold it.
func TestOnlyTheNewestUnfinishedRunCanBeRunning(t *testing.T) {
	t.Parallel()
	var nodes []*jobscript.Job
	for range 3 {
		j := intact.record("A").job()
		older := j.Ticks[0]
		older.At -= 60_000
		j.Ticks = append(j.Ticks, older)
		j.Holder = "A"
		nodes = append(nodes, j)
	}
	if h := MergeJob(nodes, 9); h.Ticks[0].Status != StatusRunning || h.Ticks[1].Status != StatusLost {
		t.Errorf("got %v, %v, want runs, lost", h.Ticks[0].Status, h.Ticks[1].Status)
	}
	nodes[0].Time = time.Duration(tickAt+1000) * time.Millisecond
	for _, j := range nodes {
		j.Holder, j.Time = "", nodes[0].Time
	}
	if h := MergeJob(nodes, 9); h.Ticks[0].Status != StatusRunning {
		t.Errorf("a second after its claim: got %v, want runs: the run lock comes last",
			h.Ticks[0].Status)
	}
}

func TestRunLockShowsARunWhoseRecordsWereLost(t *testing.T) {
	t.Parallel()
	recorded, restarted := intact.record("A").job(), wiped.job()
	nodes := []*jobscript.Job{recorded, restarted, intact.job()}
	if got := MergeJob(nodes, 9).Ticks[0]; got.Status != StatusUnknown || got.Replica != "A" {
		t.Errorf("without the lock: got %v by %q, want unknown by A", got.Status,
			got.Replica)
	}
	recorded.Holder = "A"
	restarted.Holder = "A"
	if got := MergeJob(nodes, 9).Ticks[0]; got.Status != StatusRunning || got.Replica != "A" {
		t.Errorf("with the lock: got %v by %q, want running by A", got.Status, got.Replica)
	}
}

func TestUnlistedTicksDoNotCountAsMissed(t *testing.T) {
	t.Parallel()
	// One tick was requested, and this node has a newer one.
	full := intact.record("A").inState(jobscript.StateRun).job()
	full.Ticks[0].At += 60_000
	old := intact.record("A").inState(jobscript.StateRun).job()
	h := MergeJob([]*jobscript.Job{full, full, old}, 1)
	if len(h.Ticks) != 1 || !h.Since.Equal(time.UnixMilli(tickAt+60_000-1)) {
		t.Errorf("got %+v, want only the tick that a majority has listed", h)
	}
	if h := MergeJob([]*jobscript.Job{full, full, old}, 1,
		tickAt); h.Ticks[1].Status != StatusMissed {
		t.Errorf("requested explicitly: got %v, want missed", h.Ticks[1].Status)
	}
}

func TestHistoryStartsWhereAMajorityHasData(t *testing.T) {
	t.Parallel()
	dropped := intact
	dropped.stored.PrunedUpTo = tickAt - 5
	for _, c := range []struct {
		name  string
		nodes []node
		want  int64
	}{
		{"one node lost its data", []node{intact, wiped, intact}, intact.stored.ScheduleSince},
		{"one node lost its data, and one has pruned", []node{intact, wiped, dropped}, tickAt - 5},
		{"a majority lost its data", []node{intact, wiped, wiped}, wiped.stored.ScheduleSince},
		{"a majority is down", []node{intact, silent, silent}, 0},
		{"no node knows the job", []node{{}, {}, {}}, 0},
	} {
		got := MergeJob(jobsOf(c.nodes...), 9).Since
		if got.IsZero() != (c.want == 0) || (c.want != 0 && got.UnixMilli() != c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, time.UnixMilli(c.want).UTC())
		}
	}
}

// FuzzStatus simulates what can happen to a tick, and then reads it while some nodes are down or
// have lost their data. The status must be correct or unknown. It must not be unknown if the
// remaining nodes have enough information.
func FuzzStatus(f *testing.F) {
	for seed := range uint64(200) {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, seed uint64) {
		rng := rand.New(rand.NewPCG(seed, 1))
		n := 1 + 2*rng.IntN(3)
		minority := n - vote.Majority(n) // this many nodes may fail
		randomSet := func(count int) vote.Set {
			var set vote.Set
			for _, i := range rng.Perm(n)[:count] {
				set |= 1 << i
			}
			return set
		}
		records := randomSet(vote.Majority(n) + rng.IntN(minority+1))
		scenario := []struct {
			state, outcome string
			want           Status
		}{
			{state: jobscript.StateOnce, outcome: jobscript.OutcomeOK, want: StatusDone},
			{state: jobscript.StateOnce, outcome: jobscript.OutcomeFail, want: StatusFailed},
			{state: jobscript.StateOnce, want: StatusLost},
			{state: jobscript.StateRun, want: StatusTaken},
			{state: jobscript.StateSkip, outcome: jobscript.OutcomeSkip, want: StatusSkipped},
			{state: jobscript.StateOnce, want: StatusMissed},
		}[rng.IntN(6)]
		if scenario.want == StatusMissed { // the replica died before it reached a majority
			records = randomSet(rng.IntN(vote.Majority(n)))
		}
		ended := scenario.outcome != ""
		lost, down := randomSet(rng.IntN(minority+1)), randomSet(rng.IntN(n+1))
		var nodes []node
		known := 0 // nodes that answer and have their data
		for i := range n {
			next := intact
			if records.Has(i) {
				next = next.record("A").inState(scenario.state)
			}
			if ended {
				next = next.timedResult("A", scenario.outcome)
			}
			switch {
			case down.Has(i):
				next = silent
			case lost.Has(i):
				next = wiped
			default:
				known++
			}
			nodes = append(nodes, next)
		}
		got := MergeJob(jobsOf(nodes...), 0, tickAt).Ticks[0].Status
		mayBeUnknown := known < n && (!ended || known == 0)
		if got != scenario.want && (got != StatusUnknown || !mayBeUnknown) {
			t.Errorf("seed %d: %d nodes, records on %b, data lost on %b, down %b: got %v, want %v",
				seed, n, records, lost, down, got, scenario.want)
		}
	})
}

func TestStatusStrings(t *testing.T) {
	t.Parallel()
	began := time.UnixMilli(tickAt)
	seen := make(map[string]bool)
	for status := StatusUnknown; status <= StatusLost; status++ {
		if word := status.String(); seen[word] || word == "" {
			t.Errorf("%d: %q is empty or a duplicate", status, word)
		} else {
			seen[word] = true
		}
	}
	for want, f := range map[string]TickStatus{
		"succeeded: ran on a, attempt 2, for 3.1s": {Status: StatusDone, Replica: "a", Attempt: 2,
			Took: 3100900 * time.Microsecond},
		`failed on a\n after 12ms: \x1b[31m`: {Status: StatusFailed, Replica: "a\n",
			Took: 12 * time.Millisecond, Err: "\x1b[31m"},
		"no result: ran on a for 1m0s": {Status: StatusTaken, Replica: "a",
			Began: began, Took: time.Minute},
		"no result: a took it, and it may still be running": {Status: StatusTaken,
			Replica: "a"},
		"lost: began on a, but that replica crashed, stalled or was disconnected," +
			" so the run counts as interrupted": {
			Status: StatusLost, Replica: "a", Attempt: 1},
		"running on a": {Status: StatusRunning, Replica: "a", Attempt: 1},
	} {
		if got := f.String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	if got := fmt.Sprint(Status(99)); got != "unknown" {
		t.Errorf("a status of a later version: got %q", got)
	}
}

// A program can put any number into a schedule.Fate.
func TestUndefinedStatusReadsAsUnknown(t *testing.T) {
	t.Parallel()
	if got := (TickStatus{Status: 99}).Word(); got != WordUnknown {
		t.Errorf("got %q, want %q", got, WordUnknown)
	}
}

func TestWhatTheHistorySaysOfATick(t *testing.T) {
	t.Parallel()
	first, crashed := committed("08:00", byA), committed("07:00", byA)
	manual := first
	manual.Record.Owner = "ql1:A/x.c.m"
	manual.Record.Fencing = tokenAt("08:00:02")
	rerun := first.rerunAt("08:59:58", byA)
	retrying := first
	retrying.Retry = &jobscript.Retry{Fencing: first.Record.Fencing, Failed: 1,
		Next: timeAt("08:01"), Err: "timeout"}
	missed := intact.with(first.inState(jobscript.StateMiss))
	dropped := func(from, until string) node {
		n := missed
		n.stored.Drop = jobscript.Control{Version: 1, Since: msAt(from), Until: msAt(until), By: "ops"}
		return n
	}
	for _, c := range []struct {
		name  string
		nodes []node
		want  string // of the tick of 08:00
	}{
		{"a manual run has the lock, which seems to belong to the crashed run of 07:00",
			thrice(intact.with(manual, crashed).lockedAt("08:00:01", byA).clockAt(msAt("08:00:03"))),
			"running on A"},
		{"a rerun has the lock, which seems to belong to the crashed run of 07:00",
			thrice(intact.with(rerun, crashed).lockedAt("08:59:57", byA)),
			"running on A, attempt 2"},
		{"a second attempt was just committed, while another replica has the lock",
			thrice(intact.with(first.inState(jobscript.StateTry).retriedAt("08:59:58", byA),
				committed("08:30", byB)).lockedAt("08:30", byB)),
			"interrupted: began on A, attempt 2; it is retried if attempts remain"},
		{"a call has failed", thrice(intact.with(retrying).lockedAt("08:00", byA)),
			"retrying on A; retry 1 at 2025-11-29 08:01:00 UTC, after the error: timeout"},
		{"a node that missed the rerun has a failed call of the first run", []node{
			intact.with(retrying),
			intact.with(rerun).lockedAt("08:59:57", byA),
			intact.with(rerun).lockedAt("08:59:57", byA),
		}, "running on A, attempt 2"},
		{"an operator has dropped it", thrice(dropped("08:00", "08:30")),
			"dropped by ops: it was missed, and is not caught up"},
		{"an operator has dropped only later ticks", thrice(dropped("08:10", "08:30")),
			"missed: no replica ran it"},
		{"only a manual run's failed commit has that time", []node{intact.with(manual), intact, intact},
			"missed: no replica ran it"},
		{"the silent node may have the second record", []node{intact.with(first), intact, silent},
			"unknown: A may have run it, but Redis is unavailable or has no data for that time"},
	} {
		if got, _ := historyOf(c.nodes, tickAt).TickAt(timeAt("08:00")); got.String() != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestWhichTicksStillWaitForCatchUp(t *testing.T) {
	t.Parallel()
	later := intact.with(committed("08:30", byA).ended(jobscript.OutcomeOK)).waiting()
	reported := committed("08:00", byA).withoutRecord().reportedLostAt("08:40")
	for _, c := range []struct {
		name    string
		history JobHistory
		want    int
	}{
		{"no replica has taken it", historyOf(thrice(later)), 1},
		{"the read of one tick may have left out its record",
			MergeJob(jobsOf(thrice(later)...), 1), 0},
		{"the read of one tick has also asked for this one",
			MergeJob(jobsOf(thrice(later)...), 1, tickAt), 1},
		{"it may have run, and been pruned", historyOf(thrice(later.pruned())), 0},
		{"it was reported as lost, without a record", historyOf(thrice(later.with(reported))), 0},
	} {
		if got := c.history.Waiting; len(got) != c.want {
			t.Errorf("%s: got %v, want %d ticks", c.name, got, c.want)
		}
	}
}
