package schedulers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/report"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

// This file compares one gocron program on gocron-redis-lock, Locker.NewScheduler and an Elector.
// Its period is longer than a lock's TTL, as in most programs, so a repeat fits before the next
// tick. In its events, a tick is the number of a period since the Unix epoch.

const (
	programPeriod  = 30 * time.Second // the same as in benchreplica
	programRunTime = 4 * time.Second  // a renewal of our lock falls into the run, and notices a wipe
	startSpacing   = 5 * time.Second  // between the first replicas

	quietPeriods = 2
	faultRounds  = 3 // each has a period with the fault, and one without
	faultPeriods = 2 * faultRounds
	latePeriods  = 4 // for late runs and reports, which can take two minutes

	// The short job, such as one that only enqueues, can end before another replica has asked for its
	// lock. It has no fault, and several services for each column.
	shortRunTime  = time.Millisecond
	shortServices = 4
)

// The program's libraries and variants, as benchreplica names them.
const (
	redisLock    = "redis-lock"
	newScheduler = "newscheduler"
	repeating    = "repeat" // NewScheduler with RepeatUnfinished
	elector      = "elector"

	crontab  = "crontab"
	interval = "interval"
	shortJob = "crontab, 1 ms"
)

const (
	deployInRun    fault = "deploy during a run"
	deployStopsAll fault = "deploy stops all replicas"
	restartWhenDue fault = "Redis restarts when due"
	serverWiped    fault = "one Redis wiped"
)

var (
	programFaults   = []fault{deployInRun, deployStopsAll, runnerKilled, restartWhenDue, serverWiped}
	programVariants = []string{crontab, interval}
)

// programsWith returns the program with the given schedule, once for each column of the table.
func programsWith(variant string) []scheduler {
	return []scheduler{
		{"gocron-redis-lock", redisLock, 1, variant},
		{"NewScheduler", newScheduler, 1, variant},
		{"with RepeatUnfinished", repeating, 1, variant},
		{"NewScheduler, 3 nodes", newScheduler, 3, variant},
		{"Elector, 3 nodes", elector, 3, variant},
	}
}

// newProgramServices returns the services of the jobs whose names contain only.
func newProgramServices(program, only string) (all []*service) {
	add := func(variant string, f fault, runTime time.Duration) {
		if !strings.Contains(variant, only) {
			return
		}
		for _, s := range programsWith(variant) {
			all = append(all, &service{scheduler: s, fault: f, program: program, runTime: runTime,
				group: replicaproc.Group[event]{Decode: decode}})
		}
	}
	for _, f := range programFaults {
		for _, variant := range programVariants {
			add(variant, f, programRunTime)
		}
	}
	for range shortServices {
		add(shortJob, noFault, shortRunTime)
	}
	return all
}

func periodStart(period int64) time.Time { return time.Unix(0, period*int64(programPeriod)) }

// MeasurePrograms is like Measure for the gocron program. It takes about 7 min. It returns an error
// if a service has failed, because the sums then lack its periods. It measures only the jobs whose
// names contain only.
func MeasurePrograms(
	ctx context.Context, only string, progress func(string, ...any),
) (t report.Table, err error) {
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
	services := newProgramServices(program, only)
	for _, s := range services {
		s.err = s.startServers(ctx)
	}
	progress("gocron: starting %d services", len(services))
	first := time.Now().UnixNano()/int64(programPeriod) + 1
	quietFrom := first + 1
	faultFrom := quietFrom + quietPeriods
	each(services, func(s *service) error { return s.addSpacedReplicas(ctx, periodStart(first)) })
	each(services, func(s *service) error { return s.injectRounds(ctx, faultFrom) })
	sleep.Until(ctx, periodStart(faultFrom+faultPeriods+latePeriods))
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
	if s.fault == noFault {
		return nil
	}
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
