package schedulers

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/bench/internal/stats"
	"github.com/quorumlock/quorumlock/integration/internal/postgres"
)

// Table returns the result as a table. The zero Result has no rows.
func (r *Result) Table() report.Table {
	t := report.Table{Title: "Schedulers side by side", Method: r.method(), Columns: columns()}
	for _, row := range r.rows {
		cells := []string{string(row.fault), row.scheduler}
		switch {
		case errors.Is(row.err, postgres.ErrNotInstalled):
			cells = append(cells, "not measured: no PostgreSQL")
		case row.err != nil:
			cells = append(cells, "failed")
		default:
			for _, n := range []int{
				row.Ticks, row.Twice, row.Lost, row.Silent, row.Retained, row.RolledBack,
			} {
				cells = append(cells, fmt.Sprint(n))
			}
			if len(row.Delays) > 0 {
				for _, q := range []float64{0.5, 0.99} {
					delay := stats.Quantile(row.Delays, q)
					cells = append(cells, fmt.Sprintf("%.1f ms", delay.Seconds()*1000))
				}
			}
		}
		t.Add(cells...)
	}
	return t
}

// Failures returns a line for each fault that could not be measured.
func (r *Result) Failures() (lines []string) {
	for _, row := range r.rows {
		if row.err != nil && row.fault != noFault {
			lines = append(lines, fmt.Sprintf("%s, %s: %v", row.scheduler, row.fault, row.err))
		}
	}
	return lines
}

func (r *Result) method() string {
	return fmt.Sprintf("Each row with a fault has its own store and %d replica processes. They run"+
		" one job every second, and a run takes %v. The rows run at once, but are due at"+
		" different parts of the second. \"none\" adds up the ticks before the faults. Redis runs"+
		" with `appendonly yes`, and PostgreSQL (%s) with its defaults. Most jobs are due less"+
		" often, so read lost ticks as seconds without scheduling. River is %s, and DBOS %s.",
		replicas, runTime, cmp.Or(r.postgresVersion, "not run"),
		r.versions["github.com/riverqueue/river"],
		r.versions["github.com/dbos-inc/dbos-transact-golang"])
}

func columns() []report.Column {
	return []report.Column{
		{Name: "fault", Text: true, Help: fmt.Sprintf("the runner gets SIGKILL during a run, and"+
			" the leader between two runs; a new replica starts at once. Only River has a leader,"+
			" and its killed runner is another replica. A rolling deploy starts a new replica,"+
			" shuts an old one down gracefully and waits %v, three times. A server that restarts"+
			" shuts down cleanly, and returns with its data after %v. \"one server\" is the whole"+
			" store, except with five nodes; for \"exactly once\" it is Redis and PostgreSQL."+
			" A wipe is FLUSHALL on all nodes during a run. All replicas get SIGKILL between two"+
			" runs, and new ones start after %v.", deployPause, downtime, outage)},
		{Name: "scheduler", Text: true, Help: "quorumlock has its defaults, so it neither catches" +
			" up nor repeats an interrupted run. It skips ticks until a dead runner's lock has" +
			" expired. Its schedule is a list of times, because an interval of 1 s is due at" +
			" whole seconds only. \"exactly once\" has `WithExactlyOnce`, one node and PostgreSQL," +
			" and each run inserts a row into a table without a unique key." +
			" \"TTL 2 s\" has that `Config.TTL`, and \"overlap and catch-up\" has `OverlapAllow`" +
			" and `WithCatchUp(100, time.Hour)`; both have one node." +
			" gocron-redis-lock has `WithTries(1)` as in its README." +
			" River is the open-source library with its default timings." +
			" It has `RunOnStart`, which its documentation advises for changes of the leader, and" +
			" jobs that are unique `ByPeriod`, so that `RunOnStart` repeats no tick." +
			" DBOS inserts the same row in `RunAsTransaction`. It has `AutomaticBackfill`, its default" +
			" queue and no Conductor. All replicas have the default executor ID, so each new one" +
			" recovers the unfinished workflows."},
		{Name: "ticks"},
		{Name: "twice", Help: "ticks that started more than once or, with a transaction, have" +
			" several rows. All replicas share one clock, so this does not test clock skew."},
		{Name: "lost", Help: "ticks of which no run finished, and which are not left for a retry."},
		{Name: "in silence", Help: fmt.Sprintf("lost ticks that no replica reported within %.0f s"+
			" of the fault. For quorumlock, a report is `Observer.Missed`, or `Observer.Skipped`"+
			" with `ErrTickOverlap`. For River, it is a logged error of the periodic job enqueuer."+
			" gocron-redis-lock has none: a replica gets the same error if another one runs the"+
			" tick, if a dead one holds the lock, and if Redis is down.", reportTime.Seconds())},
		{Name: "left for a retry", Help: "ticks that are unfinished jobs or workflows at the" +
			" end. By default River runs them again after an hour, and DBOS when a replica starts."},
		{Name: "rolled back", Help: "transactions that did not commit, and were repeated."},
		{Name: "p50", Help: "from the scheduled time to the start of the run."}, {Name: "p99"},
	}
}
