package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func snapshotOf(nodes ...*jobscript.Job) Snapshot { return NewSnapshot(nodes) }

func TestRunLockHolder(t *testing.T) {
	t.Parallel()
	has := func(holder string) *jobscript.Job {
		return &jobscript.Job{Time: time.Hour, Since: time.Second, Holder: holder}
	}
	young := &jobscript.Job{Time: time.Hour, Since: time.Hour - time.Second}
	const a, b = "ql1:a/1", "ql1:b/1"
	for _, c := range []struct {
		name   string
		nodes  []*jobscript.Job
		holder string
		busy   bool
	}{
		{"the run lock is free", []*jobscript.Job{has(""), has(""), has("")}, "", false},
		{"one replica has it", []*jobscript.Job{has(a), has(a), has("")}, "a", true},
		{"a leftover key is no lock", []*jobscript.Job{has(a), has(""), has("")}, "", false},
		{"an unreachable node may have the key", []*jobscript.Job{has(a), has(""), nil}, "a", true},
		{"a restarted node may have had the key", []*jobscript.Job{has(a), has(""), young}, "a", true},
		{"one of two has it", []*jobscript.Job{has(a), has(b), nil}, "", true},
		{"too few answer", []*jobscript.Job{has(""), nil, nil}, "", true},
	} {
		if holder, busy := snapshotOf(c.nodes...).RunLockHolder(time.Minute); holder != c.holder ||
			busy != c.busy {
			t.Errorf("%s: got %q, %v; want %q, %v", c.name, holder, busy, c.holder, c.busy)
		}
	}
}

// A has crashed during its run. The third node has the key of a try by B, which got no majority.
func TestLeftoverKeyDoesNotProlongTheRunLockOfAnotherReplica(t *testing.T) {
	t.Parallel()
	crashed, leftover := intact.lockedAt("08:00", byA), intact.lockedAt("08:59:59", byB)
	crashed.stored.LockTTL = 2 * time.Second
	leftover.stored.LockTTL = 9 * time.Second
	r := NewSnapshot(jobsOf(crashed, crashed, leftover))
	holder, _ := r.RunLockHolder(time.Minute)
	if got := r.RunLockTTL(holder); holder != "A" || got != 2*time.Second {
		t.Errorf("got a run lock of %q for %v, want one of A for 2s", holder, got)
	}
}

func TestScheduleSinceAndPrunedUpTo(t *testing.T) {
	t.Parallel()
	job := func(scheduleSince, low int64, description string) *jobscript.Job {
		return &jobscript.Job{ScheduleSince: scheduleSince, PrunedUpTo: low,
			Schedule: jobscript.StoredSchedule{Description: description}}
	}
	full := job(3000, 0, "daily")
	for at := range int64(MaxTicks) {
		full.Ticks = append(full.Ticks, jobscript.Tick{At: 9000 - at})
	}
	for _, c := range []struct {
		name                 string
		nodes                []*jobscript.Job
		scheduleSince, since int64 // in ms; a scheduleSince of 0 means unknown
	}{
		{"the second of three", []*jobscript.Job{job(1000, 1, "daily"), job(2000, 2, "daily"),
			job(3000, 3, "daily")},
			2000, 2},
		{"another schedule does not count",
			[]*jobscript.Job{job(1000, 1, "daily"), job(2000, 2, "hourly"),
				nil}, 0, 2},
		{"ticks that were not listed may be stored",
			[]*jobscript.Job{full, full, job(1000, 5, "daily")},
			3000, 9000 - MaxTicks},
	} {
		r := snapshotOf(c.nodes...)
		scheduleSince, since := r.ScheduleSince("daily"), r.PrunedUpTo()
		if scheduleSince.IsZero() != (c.scheduleSince == 0) ||
			(c.scheduleSince != 0 && scheduleSince.UnixMilli() != c.scheduleSince) {
			t.Errorf("%s: ScheduleSince is %v, want %d ms", c.name, scheduleSince, c.scheduleSince)
		}
		if since.UnixMilli() != c.since {
			t.Errorf("%s: PrunedUpTo is %v, want %d ms", c.name, since, c.since)
		}
	}
}

func TestRunOnABareMajorityStaysUnfinishedIfANodeFails(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		second, third *jobscript.Job
		want          int
	}{
		"restarted":      {wiped.job(), intact.job(), 1},
		"down":           {nil, intact.job(), 1},
		"a minority":     {intact.job(), intact.job(), 0},
		"most restarted": {wiped.job(), wiped.job(), 0},
	} {
		r := snapshotOf(intact.record("A").job(), c.second, c.third)
		if got := r.Unfinished(time.UnixMilli(askedAt)); len(got) != c.want {
			t.Errorf("%s: unfinished ticks are %v, want %d", name, got, c.want)
		}
	}
}

func TestUnfinished(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		node node
		open bool
	}{
		"without a result": {intact.record("A"), true},
		"with a result":    {intact.record("A").timedResult("A", jobscript.OutcomeOK), false},
	} {
		r := snapshotOf(jobsOf(c.node, c.node, silent)...)
		open := c.open
		if got := r.Unfinished(time.UnixMilli(askedAt)); len(got) == 1 != open {
			t.Errorf("%s: unfinished ticks are %v, want the tick: %v", name, got, open)
		}
		if runs, ran := r.RunsLaterTick(tickAt-1, "A"), r.HasRunAfter(tickAt-1); runs != open ||
			ran == open {
			t.Errorf("%s: a later tick runs: %v, has run: %v; want %v, %v",
				name, runs, ran, open, !open)
		}
		if !r.HasRecord(tickAt, "A") || r.HasRecord(tickAt, "B") {
			t.Errorf("%s: want a record of A only", name)
		}
	}
}

func TestLacksResultAfterAMajorityLostItsData(t *testing.T) {
	t.Parallel()
	rerun := committed("08:10", byA).rerunAt("08:50", byB)
	for name, c := range map[string]struct {
		left node
		at   int64
		want bool
	}{
		"the node with data knew the job, and has no tick": {intact, tickAt, true},
		"the node with data has an unfinished run":         {intact.record("A"), tickAt, true},
		"an older version ran the tick": {
			intact.record("A").inState(jobscript.StateRun), tickAt, false},
		"replicas ran ticks long after the tick in question": {
			intact.record("A").timedResult("A", jobscript.OutcomeOK), tickAt - 600_000, false},
		"a later tick is being rerun": {intact.with(rerun), tickAt, true},
		"the node has only the result of such a rerun": {
			intact.with(rerun.ended(jobscript.OutcomeOK).withoutRecord()), tickAt, true},
		"the node with data has pruned the tick": {intact.pruned(), tickAt, false},
		"the next tick ran too soon to show that this one was handled": {
			intact.with(committed("08:01", byA).ended(jobscript.OutcomeOK)), tickAt, true},
		"no node knew the job":                                {wiped, tickAt, false},
		"the last node is empty, and has no restart time yet": {unadmitted, tickAt, false},
	} {
		r := snapshotOf(jobsOf(c.left, wiped, wiped)...)
		if got := r.LacksResult(c.at, "every day"); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A node that missed a rerun still has the record of the first run. The first run's replica may
// hold the run lock for a later tick, which must not delay the report of a crashed rerun.
func TestAReplacedRunIsNoRecordOfItsReplica(t *testing.T) {
	t.Parallel()
	first := jobscript.TickRecord{Fencing: 1, State: jobscript.StateOnce, Owner: "ql1:A/1"}
	rerun := jobscript.TickRecord{Fencing: 2, State: jobscript.StateOnce, Owner: "ql1:B/1.r"}
	failed := jobscript.RunResult{Fencing: 1, Outcome: jobscript.OutcomeFail, Owner: first.Owner}
	stale := &jobscript.Job{Ticks: []jobscript.Tick{{At: tickAt, Record: first, Result: failed}}}
	current := &jobscript.Job{Ticks: []jobscript.Tick{{At: tickAt, Record: rerun}}}
	if r := snapshotOf(stale, current, current); r.HasRecord(tickAt, "A") || !r.HasRecord(tickAt, "B") {
		t.Errorf("got a record of A: %v, of B: %v; want only B's", r.HasRecord(tickAt, "A"),
			r.HasRecord(tickAt, "B"))
	}
}

// A rerun of a paused tick reached two of three nodes. Its replica crashed, and one of the two
// restarted. The record that the rerun replaced must not leave the tick undecided forever.
func TestARerunIsLostAlthoughItsReplacedRecordPromisesNoResult(t *testing.T) {
	t.Parallel()
	read := func(record jobscript.TickRecord) LateRead {
		return LateRead{Answered: true, Granted: true, Knows: true,
			Owner: record.Owner, State: record.State, Fencing: record.Fencing}
	}
	paused := read(jobscript.TickRecord{Fencing: 1, State: jobscript.StatePause, Owner: "ql1:A/1"})
	restarted := LateRead{Forgot: true, Answered: true, Granted: true}
	for owner, want := range map[string]LateVerdict{"ql1:B/1.r": LateLost, "ql1:B/1": LateUndecided} {
		run := read(jobscript.TickRecord{Fencing: 2, State: jobscript.StateOnce, Owner: owner})
		if got := DecideLate([]LateRead{paused, restarted, run}, noneIsOurs); got != want {
			t.Errorf("%s: got verdict %v, want %v", owner, got, want)
		}
	}
}

// This replica's rerun of a paused tick reached one node, and did not start.
func TestAbandonedRerunDoesNotMakeAPausedTickLost(t *testing.T) {
	t.Parallel()
	r := NewSnapshot(jobsOf(hasFirstRun.inState(jobscript.StatePause), hasOwnRerun, silent))
	if got := DecideLate(r.Tick(tickAt, 0b111), isAbandoned); got != LateUndecided {
		t.Errorf("got verdict %v, want %v", got, LateUndecided)
	}
}

// The run of 08:00 has no result. A replica holds the run lock, perhaps for the tick of 08:30.
func TestWhatALaterTickSaysAboutTheRunLock(t *testing.T) {
	t.Parallel()
	later := committed("08:30", byA)
	for _, c := range []struct {
		name         string
		later        storedTick
		runsOnA, ran bool
	}{
		{name: "it runs on A", later: later, runsOnA: true},
		{name: "B has committed it", later: committed("08:30", byB)},
		{name: "it has run with the lock", later: later.ended(jobscript.OutcomeOK), ran: true},
		{name: "it has run under OverlapAllow",
			later: later.inState(jobscript.StateRun).ended(jobscript.OutcomeOK)},
	} {
		r := NewSnapshot(jobsOf(thrice(intact.with(committed("08:00", byA), c.later))...))
		runsOnA, ran := r.RunsLaterTick(tickAt, "A"), r.HasRunAfter(tickAt)
		if runsOnA != c.runsOnA || ran != c.ran {
			t.Errorf("%s: a later tick runs on A: %v, has had the lock: %v; want %v, %v",
				c.name, runsOnA, ran, c.runsOnA, c.ran)
		}
	}
}
