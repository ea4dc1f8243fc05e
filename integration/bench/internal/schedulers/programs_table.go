package schedulers

import (
	"fmt"
	"slices"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
)

// addProgramRows adds a row for each fault and schedule, and then the sums of each column. The
// short job comes last, and is not part of the sums.
func addProgramRows(t *report.Table, services []*service, quietFrom, faultFrom int64) {
	sums := map[string]Tally{} // by the column's name
	for _, variant := range programVariants {
		addProgramRow(t, services, programRow{noFault, variant, quietFrom, quietPeriods}, sums)
	}
	for _, f := range programFaults {
		for _, variant := range programVariants {
			addProgramRow(t, services, programRow{f, variant, faultFrom, faultPeriods}, sums)
		}
	}
	if len(sums) > 0 {
		addProgramSums(t, sums)
	}
	short := programRow{noFault, shortJob, quietFrom, quietPeriods + faultPeriods}
	addProgramRow(t, services, short, map[string]Tally{})
}

// A programRow selects the services and the periods that one row counts.
type programRow struct {
	fault   fault
	variant string
	from    int64
	periods int
}

// addProgramRow adds the row if its job was measured, and adds each cell to sums.
func addProgramRow(t *report.Table, services []*service, row programRow, sums map[string]Tally) {
	isOfJob := func(s *service) bool { return s.scheduler.variant == row.variant }
	if !slices.ContainsFunc(services, isOfJob) {
		return
	}
	var cells []string
	var counted int
	for _, p := range programsWith(row.variant) {
		n, ok := countProgram(services, p, row.fault, row.from, row.periods)
		if !ok {
			cells = append(cells, "failed")
			continue
		}
		cells = append(cells, programCell(n))
		counted = n.Ticks
		n.add(sums[p.name])
		sums[p.name] = n
	}
	t.Add(append([]string{string(row.fault), row.variant, fmt.Sprint(counted)}, cells...)...)
}

// countProgram tallies the program's service with the fault, or all its services for noFault. It
// returns false if one of them has failed.
func countProgram(
	services []*service, program scheduler, f fault, from int64, periods int,
) (n Tally, ok bool) {
	for _, s := range services {
		if s.scheduler != program || (f != noFault && s.fault != f) {
			continue
		}
		if s.err != nil {
			return Tally{}, false
		}
		n.add(count(s.recorded(), from, periods))
	}
	return n, true
}

func programCell(n Tally) string { return fmt.Sprintf("%d / %d", n.Repeats, n.Lost) }

func addProgramSums(t *report.Table, sums map[string]Tally) {
	all := []string{"all", "both", fmt.Sprint(sums[programsWith("")[0].name].Ticks)}
	skips := []string{"unfinished: skipped", "", ""}
	silent := []string{"unfinished: unreported", "", ""}
	for _, p := range programsWith("") {
		n := sums[p.name]
		all = append(all, programCell(n))
		if p.library == redisLock || p.library == elector {
			skips = append(skips, "")
			silent = append(silent, "no reports")
		} else {
			skips = append(skips, fmt.Sprint(n.Skipped))
			silent = append(silent, fmt.Sprint(n.Silent))
		}
	}
	t.Add(all...)
	t.Add(skips...)
	t.Add(silent...)
}

func programTable(redisLockVersion string) report.Table {
	t := report.Table{
		Title: "One gocron program on gocron-redis-lock, NewScheduler and an Elector",
		Method: fmt.Sprintf("Each cell with a fault has its own Redis, or three nodes, with"+
			" `appendonly yes`. Its %d replica processes start %v apart and share one clock. They"+
			" have one job every %v. Its task takes %v, and returns early if its context ends."+
			" gocron-redis-lock is %s, with `WithTries(1)` as in its README."+
			" A cell has the starts after the first of a period /"+
			" the periods without a finished run. Such a period is skipped if `Observer.Skipped` got"+
			" `ErrTickOverlap`. It is unreported if it neither was skipped nor reached `WithMissed`"+
			" within %v of the last period's end.", replicas, startSpacing, programPeriod,
			programRunTime, redisLockVersion, latePeriods*programPeriod),
		Columns: []report.Column{
			{Name: "fault", Text: true, Help: fmt.Sprintf("it comes %d times, in every second"+
				" period. \"none\" adds up the periods before the faults. A deploy during a run shuts"+
				" a replica down gracefully, starts a new one and waits %v, three times, and begins"+
				" with the runner. The other deploy sends SIGTERM to all replicas 1 s before a"+
				" period, and starts the new ones together %v after the last exit. A killed runner"+
				" is replaced at once. One Redis server shuts down 1 s before a period, and returns"+
				" with its data after %v. A wipe is FLUSHALL on one server during a run.",
				faultRounds, deployPause, outage, downtime)},
			{Name: "job", Text: true, Help: "a `CronJob`, or a `DurationJob` without a start time." +
				" The task of the last row takes 1 ms."},
			{Name: "periods"},
		},
	}
	for _, p := range programsWith("") {
		t.Columns = append(t.Columns, report.Column{Name: p.name})
	}
	return t
}
