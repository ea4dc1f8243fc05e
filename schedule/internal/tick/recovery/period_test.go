package recovery

import (
	"cmp"
	"testing"
	"time"

	"github.com/quorumlock/quorumlock/internal/jobs/jobscript"
	"github.com/quorumlock/quorumlock/internal/jobs/ledger"
	"github.com/quorumlock/quorumlock/schedule/internal/calendar/spec"
)

// A node is what one node stores about the job. Times are as for at, or "".
type node struct {
	down      bool
	restarted string
	pruned    string
	ticks     []jobscript.Tick
}

func onAll(n node) [3]node { return [3]node{n, n, n} }

// snapshotOf returns a reading of the nodes now. Each has the schedules of job.
func snapshotOf(nodes [3]node, job jobscript.Job) ledger.Snapshot {
	ms := func(clock string) int64 { return at(cmp.Or(clock, "00:00")).UnixMilli() }
	jobs := make([]*jobscript.Job, len(nodes))
	for i, n := range nodes {
		if !n.down {
			jobs[i] = new(job)
			jobs[i].Time = time.Duration(time.Now().UnixNano())
			jobs[i].Since = time.Duration(ms(n.restarted)) * time.Millisecond
			jobs[i].PrunedUpTo = ms(n.pruned)
			jobs[i].Ticks = n.ticks
		}
	}
	return ledger.NewSnapshot(jobs)
}

// committed returns the record of a run without a result. suffix ends its owner token.
func committed(clock, suffix string) []jobscript.Tick {
	return []jobscript.Tick{{At: at(clock).UnixMilli(), Record: jobscript.TickRecord{
		State: jobscript.StateOnce, Owner: "other/token" + suffix,
		Fencing: uint64(at(clock).UnixMicro())}}}
}

// onlyResult is like committed, for a node that lacks the record.
func onlyResult(clock, suffix, outcome string) []jobscript.Tick {
	t := committed(clock, suffix)[0]
	return []jobscript.Tick{{At: t.At, Result: jobscript.RunResult{Outcome: outcome, Attempt: 2,
		Owner: t.Record.Owner, Fencing: t.Record.Fencing}}}
}

// outcome says what a scan of r would do about one tick.
func (r *replica) outcome(snapshot ledger.Snapshot, clock string) string {
	tick := r.firstTick([]time.Time{at(clock)})
	switch b := r.classify(snapshot, allNodes, []pastTick{tick}, time.Now()); {
	case len(b.toRun) > 0:
		return "run"
	case len(b.lost) > 0:
		return "lost"
	case len(b.missed) > 0:
		return "missed"
	case len(b.open) > 0:
		return "open"
	}
	return "closed"
}

// A job of every 30 minutes has a spread now, and no node has a record of the period of 01:00 with
// that offset. The job has WithCatchUp, and the scan is at 01:40.
func TestPeriodIsCaughtUpOnlyIfItHasNotRunWithAnotherOffset(t *testing.T) {
	t.Parallel()
	// The suffixes of owner tokens. An early release wrote none.
	const noOffset, offset60s, earlyRelease = ".s0.c", ".s60.c", ""
	const every30m = "every 30 minutes"
	down, restarted := node{down: true}, node{restarted: "01:00:10"}
	reported := committed("01:00", noOffset)
	reported[0].Record.State = jobscript.StateMiss
	for name, row := range map[string]struct {
		offset        time.Duration // the default is 29 s
		former, until string        // a former schedule, and when it was replaced
		nodes         [3]node
		want          string
	}{
		"its commit reached one node": {
			nodes: [3]node{{ticks: committed("01:00", noOffset)}, {}, {}}, want: "run"},
		"its report may have reached a majority": {
			nodes: [3]node{{ticks: reported}, {}, down}, want: "open"},
		"its record is left after a loss": {
			nodes: [3]node{{ticks: committed("01:00", noOffset)}, restarted, restarted}, want: "closed"},
		"an attempt is left after a loss": {want: "lost",
			nodes: [3]node{{ticks: onlyResult("01:00", noOffset, jobscript.OutcomeTry)},
				restarted, restarted}},

		"it was due, and has left the history": {former: every30m, until: "01:00:15",
			nodes: onAll(node{pruned: "01:00:10"}), want: "closed"},
		"it was not due, and its time has left the history": {former: every30m, until: "00:59:30",
			nodes: onAll(node{pruned: "01:00:10"}), want: "run"},
		"another period ran at its former time": {former: every30m, until: "00:30",
			nodes: onAll(node{ticks: committed("01:00", offset60s)}), want: "run"},
		"an early release started it": {former: every30m + ", plus 10s", until: "01:05",
			nodes: onAll(node{ticks: committed("01:00:10", earlyRelease)}), want: "closed"},
		"only the result of an early release is left": {former: every30m + ", plus 40s", until: "01:05",
			nodes: [3]node{{ticks: onlyResult("01:00:40", earlyRelease, jobscript.OutcomeOK)}, down,
				{restarted: "01:02"}}, want: "closed"},
		"an early release started the next tick at its former time": {
			former: every30m + ", plus 30m29s", until: "00:30",
			nodes: onAll(node{ticks: committed("01:30:29", earlyRelease)}), want: "run"},
		"it may have run at the time of the previous tick": {offset: 30*time.Minute + 29*time.Second,
			former: every30m + ", plus 29s", until: "01:15",
			nodes: [3]node{{}, {restarted: "01:10"}, down}, want: "open"},
	} {
		playAs(t, name, func(s *scene) {
			offset := cmp.Or(row.offset, plus29s.Offset)
			r := s.at("01:40").newReplica("replica",
				options{when: halfHourly, bounds: spec.Bounds{Offset: offset}, catchUp: catchUpOne})
			var job jobscript.Job
			if row.former != "" {
				job.Former = []jobscript.FormerSchedule{{Description: row.former,
					Since: at("00:10").UnixMilli(), Until: at(row.until).UnixMilli()}}
			}
			got := r.outcome(snapshotOf(row.nodes, job), clockOf(at("01:00").Add(offset)))
			if got != row.want {
				s.Errorf("got %s, want %s", got, row.want)
			}
		})
	}
}

// The commit of 01:00 has reached only the first node, and the second has restarted since. So that
// tick looks as if it may have started, and a scan keeps it open for a report or an attempt.
func TestFailedCommitIsNotRecoveredIfItsPeriodHasRunWithAnotherOffset(t *testing.T) {
	t.Parallel()
	failed, restarted := node{ticks: committed("01:00", ".s0.c")}, node{restarted: "01:10"}
	for name, row := range map[string]struct {
		moved []jobscript.Tick // on the third node
		want  string
	}{
		"the moved tick has a result": {onlyResult("01:00:29", ".s29.c", jobscript.OutcomeOK),
			"closed"},
		"it was reported as lost": {
			onlyResult("01:00:29", ".s29.c", jobscript.OutcomeLost), "closed"},
		"its commit may have failed too": {committed("01:00:29", ".s29.c"), "open"},
		"another period has a result": {onlyResult("01:00:29", ".s0.c", jobscript.OutcomeOK),
			"open"},
	} {
		playAs(t, name, func(s *scene) {
			r := s.at("01:40").newReplica("replica", options{when: halfHourly})
			nodes := snapshotOf([3]node{failed, restarted, {ticks: row.moved}}, jobscript.Job{})
			if got := r.outcome(nodes, "01:00"); got != row.want {
				s.Errorf("got %s, want %s", got, row.want)
			}
		})
	}
}
