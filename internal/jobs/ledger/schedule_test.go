package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

func TestHasStaleRecord(t *testing.T) {
	t.Parallel()
	const minute = 60_000
	tick := func(at int64, outcome string, took time.Duration) jobscript.Tick {
		token := uint64(at * minute * 1000)
		return jobscript.Tick{At: at * minute, Record: jobscript.TickRecord{Fencing: token,
			State: jobscript.StateOnce},
			Result: jobscript.RunResult{Fencing: token, Outcome: outcome, Took: took}}
	}
	ran := func(at int64) jobscript.Tick { return tick(at, jobscript.OutcomeOK, 0) }
	open, retry := tick(1, "", 0), tick(1, jobscript.OutcomeTry, 0)
	retry.Result.Fencing = ran(4).Result.Fencing
	restarted := &jobscript.Job{Since: 10 * time.Minute}
	for name, c := range map[string]struct {
		ticks []jobscript.Tick
		want  bool
	}{
		"two later runs, well apart":    {[]jobscript.Tick{open, ran(2), ran(5)}, true},
		"there is no record":            {[]jobscript.Tick{ran(2), ran(5)}, false},
		"no later run":                  {[]jobscript.Tick{open}, false},
		"it may have ended just before": {[]jobscript.Tick{open, ran(8), ran(9)}, false},
		"one was skipped": {[]jobscript.Tick{open, tick(2, jobscript.OutcomeSkip, 0),
			ran(5)}, false},
		"one came after the restart":       {[]jobscript.Tick{open, ran(2), ran(11)}, false},
		"one came before its last attempt": {[]jobscript.Tick{retry, ran(2), ran(5)}, false},
		"its next attempt had to wait": {[]jobscript.Tick{open,
			tick(2, jobscript.OutcomeOK, 2*time.Minute), ran(5)}, false},
	} {
		if got := snapshotOf(&jobscript.Job{Ticks: c.ticks}, restarted,
			restarted).HasStaleRecord(minute); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// A new replica asks whether the tick of 08:00 may still need to run. No node has a schedule that
// is as old as the tick.
func TestRunOfTheFirstReleaseShowsThatATickWasScheduled(t *testing.T) {
	t.Parallel()
	oldRun := committed("06:00", withoutSuffix).inState(jobscript.StateRun)
	oldSkip := committed("05:00", withoutSuffix).inState(jobscript.StateSkip)
	for _, c := range []struct {
		name  string
		ticks []storedTick
		want  bool
	}{
		{"the job is new", nil, false},
		{"the first release has run it", []storedTick{oldRun}, true},
		{"the first release has skipped a tick, and then run one", []storedTick{oldRun, oldSkip}, true},
		{"a release that stores schedules has run it too",
			[]storedTick{oldRun, committed("07:00", byA).ended(jobscript.OutcomeOK)}, false},
	} {
		jobs := jobsOf(thrice(emptiedAt("01:00").with(c.ticks...))...)
		if got := WasScheduled(jobs, "every day", tickAt); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// The row's checkpoint is at 08:00, and its schedule is now "every hour".
func TestScheduleReplaced(t *testing.T) {
	t.Parallel()
	daily, deleted, hourly := intact, intact, intact
	deleted.stored.Stopped = true
	hourly.stored.Schedule.Description = "every hour"
	wasDaily := func(since, until string) node {
		n := hourly
		n.stored.ScheduleSince = msAt(until)
		n.stored.Former = []jobscript.FormerSchedule{
			{Since: msAt(since), Until: msAt(until), Description: "every day"}}
		return n
	}
	edited, restored := wasDaily("01:00", "08:30"), wasDaily("08:30", "08:30")
	for _, c := range []struct {
		name              string
		nodes             []node
		replaced, stopped bool
	}{
		{name: "a node has lost the schedule", nodes: []node{hourly, hourly, emptiedAt("08:30")}},
		{name: "the row was edited before the checkpoint", nodes: thrice(wasDaily("01:00", "07:00"))},
		{name: "the row was edited", nodes: thrice(edited), replaced: true},
		{name: "no replica has announced the edit yet", nodes: thrice(daily), replaced: true},
		{name: "the row was deleted, and has returned", nodes: thrice(restored),
			replaced: true, stopped: true},
		{name: "no replica has announced its return yet", nodes: thrice(deleted),
			replaced: true, stopped: true},
		{name: "one node saw an edit, and the others a deletion",
			nodes: []node{edited, restored, restored}, replaced: true},
		{name: "one node saw an edit, and the others still have the row as deleted",
			nodes: []node{edited, deleted, deleted}, replaced: true},
	} {
		r := NewSnapshot(jobsOf(c.nodes...))
		replaced, stopped := r.ScheduleReplaced("every hour", timeAt("08:00"))
		if replaced != c.replaced || stopped != c.stopped {
			t.Errorf("%s: got replaced %v, stopped %v; want %v, %v",
				c.name, replaced, stopped, c.replaced, c.stopped)
		}
	}
}

// One node has had the schedule since 07:00. The other two restarted empty at 08:30.
func TestRestartDoesNotMakeAScheduleNew(t *testing.T) {
	t.Parallel()
	restarted := withDataSince(msAt("08:30"))
	edited := restarted
	edited.stored.Schedule.Description = "every hour"
	for _, c := range []struct {
		name   string
		others node
		want   time.Time
	}{
		{"they have no schedule yet", emptiedAt("08:30"), timeAt("07:00")},
		{"they have got the schedule again", restarted, timeAt("07:00")},
		{"they have got another schedule", edited, time.Time{}},
	} {
		r := NewSnapshot(jobsOf(withDataSince(msAt("07:00")), c.others, c.others))
		if got := r.ScheduleSince("every day"); !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
