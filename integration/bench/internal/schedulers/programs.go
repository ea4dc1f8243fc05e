package schedulers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

// This file compares one gocron program on gocron-redis-lock and on Locker.NewScheduler. Its period
// is longer than a lock's TTL, as in most programs, so a repeat fits before the next tick. In its
// events, a tick is the number of a period since the Unix epoch.

const (
	programPeriod  = 30 * time.Second // the same as in benchreplica
	programRunTime = 4 * time.Second  // a renewal of our lock falls into the run, and notices a wipe
	startSpacing   = 5 * time.Second  // between the first replicas

	quietPeriods = 2
	faultRounds  = 3 // each has a period with the fault, and one without
	faultPeriods = 2 * faultRounds
)

// The program's libraries and variants, as benchreplica names them.
const (
	redisLock    = "redis-lock"
	newScheduler = "newscheduler"
	repeating    = "repeat" // NewScheduler with RepeatUnfinished

	crontab  = "crontab"
	interval = "interval"
)

const (
	deployInRun    fault = "deploy during a run"
	deployStopsAll fault = "deploy stops all replicas"
	restartWhenDue fault = "Redis restarts when due"
	allFaults      fault = "all" // the rows with the sums
)

// programs returns the program with each schedule on each library.
func programs() []scheduler { return slices.Concat(programsWith(crontab), programsWith(interval)) }

func programsWith(variant string) []scheduler {
	return []scheduler{{"gocron-redis-lock", redisLock, 1, variant},
		{"NewScheduler", newScheduler, 1, variant},
		{"NewScheduler, RepeatUnfinished", repeating, 1, variant}}
}

func newProgramServices(program string) (all []*service) {
	for _, f := range []fault{deployInRun, deployStopsAll, runnerKilled, restartWhenDue, redisWiped} {
		for _, s := range programs() {
			all = append(all, &service{scheduler: s, fault: f, program: program,
				runTime: programRunTime, group: replicaproc.Group[event]{Decode: decode}})
		}
	}
	return all
}

func periodStart(period int64) time.Time { return time.Unix(0, period*int64(programPeriod)) }

// MeasurePrograms is like Measure for the gocron program. It takes about 6 min. It returns an error
// if a service has failed, because the sums then lack its periods.
func MeasurePrograms(ctx context.Context, progress func(string, ...any)) (t report.Table, err error) {
	dir, err := os.MkdirTemp("", "benchreplica-")
	if err != nil {
		return t, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	program := filepath.Join(dir, "benchreplica")
	versions, err := build(ctx, program)
	if err != nil {
		return t, err
	}
	services := newProgramServices(program)
	for _, s := range services {
		s.err = s.startServers(ctx)
	}
	progress("gocron: starting %d services", len(services))
	first := time.Now().UnixNano()/int64(programPeriod) + 1
	quietFrom := first + 1
	faultFrom := quietFrom + quietPeriods
	each(services, func(s *service) error { return s.addSpacedReplicas(ctx, periodStart(first)) })
	each(services, func(s *service) error { return s.injectRounds(ctx, faultFrom) })
	sleep.Until(ctx, periodStart(faultFrom+faultPeriods+1)) // for late runs and reports
	each(services, func(s *service) error { return s.group.Err() })
	for _, s := range services {
		if s.err != nil {
			err = errors.Join(err,
				fmt.Errorf("%s, %s, %s: %w", s.scheduler.name, s.scheduler.variant, s.fault, s.err))
		}
		err = errors.Join(err, s.close())
	}
	t = programTable(versions["github.com/go-co-op/gocron-redis-lock/v2"])
	addProgramRows(&t, services, quietFrom, faultFrom)
	return t, errors.Join(err, ctx.Err(), checkOnce(services))
}

// addSpacedReplicas starts a full set of replicas some seconds apart, as a deploy does.
func (s *service) addSpacedReplicas(ctx context.Context, from time.Time) (err error) {
	for i := 0; i < replicas && err == nil; i++ {
		sleep.Until(ctx, from.Add(time.Duration(i)*startSpacing))
		err = s.addReplica(ctx)
	}
	return err
}

// injectRounds causes the service's fault in every second period.
func (s *service) injectRounds(ctx context.Context, from int64) (err error) {
	for period := from; period < from+faultPeriods && err == nil; period += 2 {
		sleep.Until(ctx, periodStart(period).Add(-time.Second))
		err = s.inject(ctx, period)
	}
	return err
}

// deployDuringRun waits for a run, and then replaces each replica, beginning with the runner.
func (s *service) deployDuringRun(ctx context.Context, from int64) error {
	runner, err := s.await(ctx, func(e event) bool { return e.kind == started && e.tick >= from })
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(s.group.Replicas(),
		func(r *replicaproc.Replica) bool { return r == runner || !r.Running() })
	for _, old := range slices.Insert(others, 0, runner) {
		if err := errors.Join(old.Stop(patience), s.addReplica(ctx)); err != nil {
			return err
		}
		sleep.For(ctx, deployPause)
	}
	return nil
}

// recreateReplicas deploys like the strategy Recreate of Kubernetes. It sends SIGTERM to all
// replicas and waits for their exit. After the pause, it starts the new ones without spacing.
func (s *service) recreateReplicas(ctx context.Context, pause time.Duration) error {
	old := s.group.Replicas()
	for _, r := range old {
		if err := r.Signal(syscall.SIGTERM); err != nil {
			return err
		}
	}
	for _, r := range old {
		if !r.WaitFor(patience) {
			return fmt.Errorf("%s did not shut down within %v of SIGTERM", r.Name, patience)
		}
	}
	sleep.For(ctx, pause)
	return s.addReplicas(ctx)
}

// addProgramRows adds a row for the quiet periods of each program, one for each service, and the
// sum of each library.
func addProgramRows(t *report.Table, services []*service, quietFrom, faultFrom int64) {
	sums := map[string]Tally{} // by library
	add := func(f fault, s scheduler, n Tally) {
		addProgramRow(t, f, s, n)
		sum := sums[s.library]
		sum.add(n)
		sums[s.library] = sum
	}
	for _, p := range programs() {
		var quiet Tally
		for _, s := range services {
			if s.scheduler == p && s.err == nil {
				quiet.add(count(s.recorded(), quietFrom, quietPeriods))
			}
		}
		add(noFault, p, quiet)
	}
	for _, s := range services {
		if s.err != nil {
			t.Add(string(s.fault), s.scheduler.variant, s.scheduler.name, "failed")
		} else {
			add(s.fault, s.scheduler, count(s.recorded(), faultFrom, faultPeriods))
		}
	}
	for _, p := range programsWith("both") {
		addProgramRow(t, allFaults, p, sums[p.library])
	}
}

func addProgramRow(t *report.Table, f fault, s scheduler, n Tally) {
	silent := fmt.Sprint(n.Silent)
	if s.library == redisLock {
		silent = "not measured"
	}
	t.Add(string(f), s.variant, s.name, fmt.Sprint(n.Ticks), fmt.Sprint(n.Repeats),
		fmt.Sprint(n.Lost), silent)
}

func programTable(redisLockVersion string) report.Table {
	return report.Table{
		Title: "One gocron program on gocron-redis-lock and on NewScheduler",
		Method: fmt.Sprintf("Each row with a fault has its own Redis with `appendonly yes`, and %d"+
			" replica processes that start %v apart and share one clock. They have one job every %v."+
			" Its task takes %v, and returns early if its context ends. A row has its fault %d times,"+
			" in every second period. \"none\" adds up the periods before the faults.",
			replicas, startSpacing, programPeriod, programRunTime, faultRounds),
		Columns: []report.Column{
			{Name: "fault", Text: true, Help: fmt.Sprintf("a deploy during a run shuts a replica"+
				" down gracefully, starts a new one and waits %v, three times, and begins with the"+
				" runner. The other deploy sends SIGTERM to all replicas 1 s before a period, and"+
				" starts the new ones together %v after the last exit. A killed runner is replaced"+
				" at once. Redis shuts down 1 s before a period, and returns with its data after"+
				" %v. A wipe is FLUSHALL during a run.", deployPause, outage, downtime)},
			{Name: "job", Text: true, Help: "a `CronJob`, or a `DurationJob` without a start time."},
			{Name: "scheduler", Text: true, Help: "gocron-redis-lock is " + redisLockVersion +
				", with `WithTries(1)` as in its README. All other options are the defaults."},
			{Name: "periods"},
			{Name: "repeated", Help: "starts after the first of a period, even if that did not finish."},
			{Name: "unfinished", Help: "periods without a finished run."},
			{Name: "in silence", Help: "unfinished periods that did not reach `WithMissed`." +
				" gocron-redis-lock has no such hook, but gocron's listeners see a task's error."},
		},
	}
}
