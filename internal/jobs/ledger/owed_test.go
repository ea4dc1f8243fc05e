package ledger

import (
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
)

// exactlyOnce adds that the job has a checkpoint.
func (n node) exactlyOnce() node {
	n.stored.Schedule.ExactlyOnce = true
	return n
}

// reporting adds a replica's report of owed ticks.
func (n node) reporting(r jobscript.OwedReport) node {
	n.stored.Owed = r.String()
	return n
}

// skipped adds that Skip has given up the tick of 08:00 at 08:30.
func (n node) skipped() node {
	n.stored.GivenUp = jobscript.GivenUp{When: msAt("08:30"),
		TickList: jobscript.TickList{Times: []int64{tickAt}, Count: 1, Before: tickAt + 1}}.String() +
		"\n"
	return n
}

// reportAt returns the report of a replica that has just loaded the checkpoint. It counts the owed
// ticks from first on, which are an interval apart.
func reportAt(clock, first string, count int, interval time.Duration) jobscript.OwedReport {
	r := jobscript.OwedReport{Written: msAt(clock), AsOf: msAt(clock)}
	r.Count = count
	r.Before = msAt(first) + int64(count)*interval.Milliseconds()
	for i := range int64(min(count, jobscript.MaxListed)) {
		r.Times = append(r.Times, msAt(first)+i*interval.Milliseconds())
	}
	return r
}

// attempted returns a tick that a replica has committed for a job with a checkpoint.
func attempted(due string) storedTick {
	return committed(due, withCheckpoint).inState(jobscript.StateTry)
}

func TestWhatAJobWithACheckpointSaysOfATick(t *testing.T) {
	t.Parallel()
	const (
		owed    = "owed, and will still run"
		givenUp = "given up at 2025-11-29 08:30:00 UTC"
		failure = "failed on A after 1s: timeout"
	)
	once, failed := intact.exactlyOnce(), attempted("08:00").failedWith("timeout")
	owesIt := reportAt("08:59", "08:00", 1, time.Hour)
	owing := once.reporting(owesIt)
	// A tick that has just become due is not listed.
	healthy := once.reporting(reportAt("08:00:30", "08:00", 0, time.Hour))
	neverLoaded := reportAt("08:59", "08:30", 1, 30*time.Minute)
	neverLoaded.AsOf = 0
	paused := owing
	paused.stored.Pause = jobscript.Control{Version: msAt("08:30") * 1000, Since: msAt("08:30")}
	manual := failed
	manual.Record.Owner += ".m"
	for _, c := range []struct {
		name  string
		nodes []node
		want  string // of the tick of 08:00
	}{
		{"a report names it", thrice(owing), owed},
		{"a replica without the option has skipped it",
			thrice(owing.with(committed("08:00", byB).inState(jobscript.StateSkip))), owed},
		{"it has succeeded, and a backfill has brought it back",
			thrice(owing.with(attempted("08:00").ended(jobscript.OutcomeOK))),
			owed + "; it succeeded on A before the checkpoint moved back"},
		{"it has failed with an empty error", thrice(owing.with(attempted("08:00").failedWith(""))),
			owed + "; next attempt at 2025-11-29 08:00:06 UTC; attempt 1 failed on A: "},
		{"it has failed, and the job is paused", thrice(paused.with(failed)),
			owed + "; attempt 1 failed on A: timeout"},
		{"a replica without the option has reported it as lost",
			thrice(owing.with(attempted("08:00").reportedLostAt("08:01"))),
			owed + "; attempt 1 on A was lost"},
		{"the silent nodes may have its commit", []node{owing.with(failed), silent, silent}, failure},
		{"it is a manual run", thrice(healthy.with(manual.failedWith("timeout"))), failure},
		{"a replica without the option ran it before the report",
			thrice(healthy.with(committed("08:00", byB).ended(jobscript.OutcomeOK))),
			"succeeded: ran on B for 1s"},
		{"it has committed, and still runs",
			thrice(once.reporting(reportAt("08:59", "10:00", 0, time.Hour)).
				with(attempted("08:00")).lockedAt("08:00", byA)),
			"running on A"},

		{"it is later than the report", thrice(healthy),
			"if a tick was due then: owed, but runs only if a replica has the job"},
		{"it is earlier than a report without the checkpoint", thrice(once.reporting(neverLoaded)),
			"if a tick was due then: owed, but runs only if a replica has the job"},
		{"it is in the future", thrice(once.clockAt(msAt("07:30"))),
			"open: no replica has taken it yet"},
		{"the nodes have no data for that time", thrice(withDataSince(msAt("08:30")).exactlyOnce()),
			"unknown: the history of the job does not go back to that time"},

		{"only the last node has the record of Skip", []node{healthy, healthy, healthy.skipped()},
			givenUp},
		{"it was given up, and the job has lost the option", thrice(intact.skipped()), givenUp},
		{"it was given up while it ran",
			thrice(healthy.skipped().with(attempted("08:00")).lockedAt("08:00", byA)), "running on A"},
		{"it was given up, and a backfill may have run it before it was pruned",
			thrice(healthy.skipped().pruned()),
			"unknown: the history of the job does not go back to that time"},
		{"it was given up, and a backfill has brought it back", thrice(owing.skipped()), owed},
		{"it was given up, and the nodes have kept only its failure",
			thrice(healthy.skipped().pruned().with(failed)),
			givenUp + "; attempt 1 failed on A: timeout"},
	} {
		if got, _ := historyOf(c.nodes, tickAt).TickAt(timeAt("08:00")); got.String() != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestWhatAJobOwes(t *testing.T) {
	t.Parallel()
	once := intact.exactlyOnce()
	stale := reportAt("08:40", "08:30", 1, 30*time.Minute)
	// The report names the ticks from 08:55:00 to 08:56:39, and only counts another 100.
	long := once.reporting(reportAt("08:58:20", "08:55", 200, time.Second))
	lastNamed := attempted("08:56:39").ended(jobscript.OutcomeOK)
	lastNamed.Result.Began = timeAt("08:59")
	for _, c := range []struct {
		name       string
		node       node
		want       string
		unattended bool
	}{
		{name: "the report counts all ticks", node: long, want: "200 ticks"},
		{name: "the ticks that the report names have committed",
			node: long.with(lastNamed, attempted("08:56:40")), want: "at least 1 tick"},
		{name: "the replica has stopped counting",
			node: once.reporting(reportAt("08:59", "08:00", jobscript.MaxCounted, time.Second)),
			want: "at least 1000 ticks"},
		{name: "the reports have stopped", node: once.reporting(stale), want: "1 tick", unattended: true},
		{name: "the reports have stopped, but the tick runs",
			node: once.reporting(stale).with(attempted("08:30")).lockedAt("08:30", byA), want: "1 tick"},
		{name: "the job has lost the option", node: intact.reporting(stale).skipped(), want: "0 ticks"},
	} {
		got := historyOf(thrice(c.node)).Owed
		if got.Count() != c.want || got.Unattended != c.unattended {
			t.Errorf("%s: got %s, unattended %v; want %s, %v",
				c.name, got.Count(), got.Unattended, c.want, c.unattended)
		}
	}
}

// The run of 08:00 has failed. A replica then reports why the tick is still owed.
func TestErrorOfARunIsShownOnlyIfItIsTheCause(t *testing.T) {
	t.Parallel()
	for cause, want := range map[string]string{OwedByRun: "timeout", OwedByDatabase: ""} {
		report := reportAt("08:59", "08:00", 1, time.Hour)
		report.Cause = cause
		n := intact.exactlyOnce().reporting(report).with(attempted("08:00").failedWith("timeout"))
		if got := historyOf(thrice(n)).Owed; got.Cause != cause || got.Err != want {
			t.Errorf("got the cause %q and the error %q, want %q and %q", got.Cause, got.Err, cause, want)
		}
	}
}
