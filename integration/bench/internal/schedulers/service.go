package schedulers

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/quorumlock/quorumlock/integration/bench/internal/peers"
	"github.com/quorumlock/quorumlock/integration/internal/postgres"
	"github.com/quorumlock/quorumlock/integration/internal/sleep"
	"github.com/quorumlock/quorumlock/internal/testing/redisproc"
	"github.com/quorumlock/quorumlock/internal/testing/replicaproc"
)

// A service is three replicas of one scheduler with their own store. It suffers one fault.
type service struct {
	scheduler scheduler
	fault     fault
	program   string    // benchreplica
	first     time.Time // the first tick
	runTime   time.Duration
	err       error // why the service has no result

	nodes    redisproc.Nodes
	database *postgres.Server // nil if the scheduler needs none
	group    replicaproc.Group[event]
	stored   []event // from the database
}

// decode reads a line of benchreplica.
func decode(from *replicaproc.Replica, line []byte) (event, error) {
	e := event{replica: from}
	_, err := fmt.Sscan(string(line), &e.kind, &e.tick, &e.value)
	return e, err
}

func (s *service) isDBOS() bool { return s.scheduler.library == dbos }

func (s *service) startServers(ctx context.Context) (err error) {
	library := s.scheduler.library
	if library == river || library == once || library == dbos {
		s.database, err = postgres.New(ctx)
	}
	if err == nil && s.scheduler.nodes > 0 {
		s.nodes, err = redisproc.Start(ctx, s.scheduler.nodes,
			redisproc.WithConfig("appendonly yes"))
	}
	// Admit would record the default MaxTTL on the node. A short quarantine ends during the warm-up.
	isOurs := slices.Contains([]string{quorumlock, once, newScheduler, repeating, elector}, library)
	if err == nil && isOurs && s.scheduler.variant != shortTTL {
		err = peers.Admit(ctx, s.nodes.Addrs())
	}
	return err
}

// addReplicas starts a full set of replicas, one after another.
func (s *service) addReplicas(ctx context.Context) (err error) {
	for i := 0; i < replicas && err == nil; i++ {
		err = s.addReplica(ctx)
	}
	return err
}

// addReplica starts a replica, and waits until its scheduler runs.
func (s *service) addReplica(ctx context.Context) (err error) {
	env := []string{"QUORUMLOCK_BENCH_REDIS=" + strings.Join(s.nodes.Addrs(), ","),
		"QUORUMLOCK_BENCH_VARIANT=" + s.scheduler.variant}
	if s.database != nil {
		env = append(env, "QUORUMLOCK_BENCH_POSTGRES="+s.database.URL())
	}
	cmd := exec.Command(s.program, s.scheduler.library, s.first.Format(time.RFC3339Nano),
		s.runTime.String())
	cmd.Env = env
	r, err := s.group.Start("a replica", cmd)
	if err != nil {
		return err
	}
	_, err = s.await(ctx, func(e event) bool { return e.kind == ready && e.replica == r })
	return err
}

// recorded returns the events so far.
func (s *service) recorded() []event { return append(s.group.Events(nil), s.stored...) }

// await waits for an event that matches, and returns its replica.
func (s *service) await(ctx context.Context, match func(event) bool) (*replicaproc.Replica, error) {
	e, err := s.group.Await(ctx, patience, match)
	return e.replica, err
}

// inject causes the service's fault. from is the first tick that is counted.
func (s *service) inject(ctx context.Context, from int64) error {
	switch s.fault {
	case runnerKilled, leaderKilled:
		return s.killReplica(ctx, from)
	case rollingDeploy:
		return s.deploy(ctx)
	case deployInRun:
		return s.deployDuringRun(ctx, from)
	case deployStopsAll:
		return s.recreateReplicas(ctx, outage)
	case serverRestart, restartWhenDue:
		return s.restart(ctx, s.nodes[:min(1, len(s.nodes))])
	case redisWiped:
		return s.wipe(ctx, s.nodes, from)
	case serverWiped:
		return s.wipe(ctx, s.nodes[:1], from)
	case replicasDown:
		s.group.Kill()
		sleep.For(ctx, outage)
		return s.addReplicas(ctx)
	default:
		return s.restart(ctx, s.nodes)
	}
}

// killReplica kills a replica and starts a replacement, as a supervisor would.
func (s *service) killReplica(ctx context.Context, from int64) (err error) {
	var leader *replicaproc.Replica
	if s.scheduler.library == river {
		leader, err = s.await(ctx, func(e event) bool { return e.kind == lead && e.tick >= from })
	}
	victim, wait := leader, 3*s.runTime // between two runs
	if err == nil && s.fault == runnerKilled {
		wait = s.runTime / 4
		victim, err = s.await(ctx, func(e event) bool {
			return e.kind == started && e.tick >= from && e.replica != leader
		})
	}
	if err != nil {
		return err
	}
	sleep.For(ctx, wait)
	return errors.Join(victim.Kill(), s.addReplica(ctx))
}

// wipe flushes the nodes during a run.
func (s *service) wipe(ctx context.Context, nodes redisproc.Nodes, from int64) error {
	_, err := s.await(ctx, func(e event) bool { return e.kind == started && e.tick >= from })
	for i := 0; i < len(nodes) && err == nil; i++ {
		_, err = nodes[i].Do(ctx, "FLUSHALL")
	}
	return err
}

// deploy replaces each replica: it starts a new one, and then shuts the old one down.
func (s *service) deploy(ctx context.Context) error {
	for _, old := range s.group.Replicas() {
		if err := s.addReplica(ctx); err != nil {
			return err
		}
		if err := old.Stop(patience); err != nil {
			return err
		}
		sleep.For(ctx, deployPause)
	}
	return nil
}

// restart shuts down the nodes and the database, and later starts them with their data.
func (s *service) restart(ctx context.Context, nodes redisproc.Nodes) error {
	errs := make([]error, len(nodes)+1)
	var wg sync.WaitGroup
	if s.database != nil {
		wg.Go(func() {
			s.database.Stop()
			sleep.For(ctx, downtime)
			errs[len(nodes)] = s.database.Start(ctx)
		})
	}
	for i, n := range nodes {
		wg.Go(func() {
			errs[i] = n.Stop()
			sleep.For(ctx, downtime)
			errs[i] = errors.Join(errs[i], n.Restart(false))
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// recordStored records the ticks that have committed, or that are stored and not finished.
func (s *service) recordStored(ctx context.Context) error {
	switch s.scheduler.library {
	case once:
		return s.recordRows(ctx, committed, "select tick from runs")
	case river:
		return s.recordRows(ctx, retained, "select floor(extract(epoch from scheduled_at))::bigint"+
			" from river_job where finalized_at is null")
	case dbos: // a workflow's ID ends with its scheduled time
		return errors.Join(s.recordRows(ctx, retained, "select extract(epoch from"+
			" replace(workflow_uuid, 'sched-job-', '')::timestamptz)::bigint from dbos.workflow_status"+
			" where status in ('ENQUEUED', 'PENDING') except select tick from runs"),
			s.recordRows(ctx, committed, "select tick from runs"))
	}
	return nil
}

// recordRows records an event for each tick that a query returns.
func (s *service) recordRows(ctx context.Context, kind, query string) error {
	rows, err := s.database.Query(ctx, query)
	for row := range strings.FieldsSeq(rows) {
		tick, err := strconv.ParseInt(row, 10, 64)
		if err != nil {
			return err
		}
		s.stored = append(s.stored, event{kind: kind, tick: tick})
	}
	return err
}

// close ends all processes and removes their files.
func (s *service) close() error {
	s.group.Kill()
	if s.database != nil {
		return errors.Join(s.database.Close(), s.nodes.Close())
	}
	return s.nodes.Close()
}
